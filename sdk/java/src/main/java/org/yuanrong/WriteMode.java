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
  NONE_L2_CACHE_EVICT,
  /** In the memory of two nodes. After a loss, calls fail with {@code ERR_KEY_LOST}. */
  REPLICATED,
  /** Every change is on disk before anybody can see it. */
  DURABLE,
  /** May be missing at any time, and is never outdated. */
  CACHE;

  /** Returns the number that the mode has in every language. Java has no mode 4. */
  public int number() {
    return compareTo(REPLICATED) < 0 ? ordinal() : ordinal() + 1;
  }
}
