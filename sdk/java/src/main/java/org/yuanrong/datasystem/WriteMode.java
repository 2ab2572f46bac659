package org.yuanrong.datasystem;

/**
 * Whether a value also goes to the second level, and whether it may be evicted. A key keeps its
 * mode until deleted.
 */
public enum WriteMode {
  NONE_L2_CACHE,
  WRITE_THROUGH_L2_CACHE,
  WRITE_BACK_L2_CACHE,
  NONE_L2_CACHE_EVICT
}
