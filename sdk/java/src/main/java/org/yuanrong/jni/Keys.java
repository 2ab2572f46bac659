package org.yuanrong.jni;

import org.yuanrong.exception.YRException;

/** The keys of a session: {@code yr/core/keys.h}. Not for programs. */
public final class Keys {
  static {
    LoadUtil.loadLibrary();
  }

  private Keys() {}

  public static native void set(
      long session,
      String key,
      byte[] value,
      int ttlSecond,
      int writeMode,
      boolean disk,
      boolean onlyNew)
      throws YRException;

  /** Sets new keys, all or none. */
  public static native void setAll(
      long session, String[] keys, byte[][] values, int ttlSecond, int writeMode, boolean disk)
      throws YRException;

  /** Returns null if the key is missing. */
  public static native byte[] get(long session, String key, long waitMs) throws YRException;

  /** Fills the batch; {@code ranges} is null, or has an offset and a size for each key. */
  public static native void getAll(long session, Batch batch, long[] ranges, long waitMs)
      throws YRException;

  public static native void delete(long session, String key) throws YRException;

  /** Returns the keys that failed. */
  public static native String[] deleteAll(long session, String[] keys) throws YRException;
}
