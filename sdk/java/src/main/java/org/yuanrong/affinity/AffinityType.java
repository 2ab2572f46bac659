package org.yuanrong.affinity;

/** Whether an affinity attracts or repels, and whether it must be met. */
public enum AffinityType {
  PREFERRED,
  PREFERRED_ANTI,
  REQUIRED,
  REQUIRED_ANTI
}
