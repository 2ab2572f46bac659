package org.yuanrong.affinity;

/** How near an instance must be to count. A node is one pod, so both mean the same. */
public enum AffinityScope {
  POD,
  NODE;

  int getScope() {
    return ordinal() + 1;
  }
}
