package org.yuanrong;

/** In which order readers see writes. */
public enum ConsistencyType {
  /** Those of one writer in its order. */
  PRAM,
  /** Each after all that its writer had seen. */
  CAUSAL
}
