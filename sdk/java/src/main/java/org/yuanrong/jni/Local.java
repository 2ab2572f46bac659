package org.yuanrong.jni;

import org.yuanrong.exception.YRException;

/** yr/core/local.h, with the conventions of {@link Core}. Not for programs. */
public final class Local {
  static {
    LoadUtil.loadLibrary();
  }

  private Local() {}

  /** Returns the bytes that a session would send. */
  public static native byte[] write(OutgoingValue value) throws YRException;

  public static native void read(byte[] whole, IncomingValue into) throws YRException;

  /** Checks options, and returns their concurrency. */
  public static native int checkOptions(String[] options, boolean instance) throws YRException;

  public static native boolean editionHas(String edition, String rule) throws YRException;

  /** Returns the IDs of all references in a value, one after the other. */
  public static byte[] referencesIn(OutgoingValue value) {
    return value.ids == null ? new byte[0] : value.ids;
  }
}
