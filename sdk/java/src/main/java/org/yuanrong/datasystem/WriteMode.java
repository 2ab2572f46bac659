package org.yuanrong.datasystem;

/**
 * Whether a value also goes to the second level, and whether it may be evicted. A key keeps its
 * mode until deleted.
 */
public enum WriteMode {
  NONE_L2_CACHE,
  WRITE_THROUGH_L2_CACHE,
  WRITE_BACK_L2_CACHE,
  NONE_L2_CACHE_EVICT,
  /** In the memory of two nodes. After a loss, calls throw {@link KeyLostException}. */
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
