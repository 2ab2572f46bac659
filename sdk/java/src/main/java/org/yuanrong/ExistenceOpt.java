package org.yuanrong;

/** Whether a write replaces a value. */
public enum ExistenceOpt {
  /** The write replaces any existing value. */
  NONE,
  /** Only a key that does not exist is written. */
  NX
}
