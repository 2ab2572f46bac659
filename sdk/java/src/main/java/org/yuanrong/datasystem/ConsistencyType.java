package org.yuanrong.datasystem;

/**
 * When other nodes see a new value: soon, or with {@code CAUSAL} as soon as the write has returned.
 */
public enum ConsistencyType {
  PRAM,
  CAUSAL
}
