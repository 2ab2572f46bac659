package org.yuanrong;

/** In which order readers see writes. */
public enum ConsistencyType {
  /** Readers see the writes of each writer in that writer's order. */
  PRAM,
  /** Readers see a write after all writes that its writer had seen. */
  CAUSAL
}
