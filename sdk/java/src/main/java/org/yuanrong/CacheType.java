package org.yuanrong;

/** Where a value is cached. */
public enum CacheType {
  MEMORY,
  DISK
}
