package org.yuanrong.affinity;

/** Whose labels an affinity looks at. */
public enum AffinityKind {
  /** A node's own. */
  RESOURCE,
  /** Those of the instances on a node. */
  INSTANCE
}
