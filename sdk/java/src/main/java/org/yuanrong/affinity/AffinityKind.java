package org.yuanrong.affinity;

/** Whose labels an affinity looks at. */
public enum AffinityKind {
  /** The labels of a node. */
  RESOURCE,
  /** The labels of the instances on a node. */
  INSTANCE
}
