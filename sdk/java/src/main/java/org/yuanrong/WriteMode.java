package org.yuanrong;

/** Whether a value is also kept in second-level storage. */
public enum WriteMode {
  /** In memory only. */
  NONE_L2_CACHE,
  /** Stored before the write returns. */
  WRITE_THROUGH_L2_CACHE,
  /** Stored soon after the write returns. */
  WRITE_BACK_L2_CACHE,
  /** In memory only, and dropped when memory is short. */
  NONE_L2_CACHE_EVICT
}
