package org.yuanrong;

/** Whether a write replaces a value. */
public enum ExistenceOpt {
  /** It does. */
  NONE,
  /** Only a key that does not exist is written. */
  NX
}
