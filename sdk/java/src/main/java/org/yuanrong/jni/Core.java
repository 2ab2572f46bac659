package org.yuanrong.jni;

import org.yuanrong.exception.YRException;

/**
 * Sessions, objects and calls of the C interface, whose headers (yr/core) document them. Not for
 * programs.
 *
 * <p>Timeouts are milliseconds. Settings are alternating names and values. The ID of an object is
 * an array of {@link #ID_SIZE} bytes; as the last parameter it is an output.
 */
public final class Core {
  public static final int ID_SIZE = 20;

  // The states and flags of await.
  public static final byte PENDING = 0;
  public static final byte READY = 1;
  public static final byte FAILED = 2;
  public static final int FETCH = 1;
  public static final int UNTIL_FAILURE = 2;

  static {
    LoadUtil.loadLibrary();
  }

  private Core() {}

  public static native long open(String[] settings) throws YRException;

  public static native void close(long session);

  public static native void flush(long session);

  public static native String info(long session, String name);

  public static native boolean editionHas(long session, String rule);

  /** Takes each entry, followed by the file or folder that is read for it. */
  public static native String uploadClassPath(long session, String[] entries) throws YRException;

  public static native void editionNotice(long session, String rule, String what);

  public static native String nodes(long session, long timeout) throws YRException;

  public static native void put(long session, OutgoingValue value, byte[] id) throws YRException;

  public static native void retain(long session, byte[] id);

  public static native void release(long session, byte[] id);

  public static native void get(long session, byte[] id, long timeout, IncomingValue into)
      throws YRException;

  public static native void releaseView(long hold);

  public static native byte[] await(long session, byte[] ids, int least, int flags, long timeout)
      throws YRException;

  public static native int define(long session, String[] options) throws YRException;

  /** Unless the window is negative, it calls a generator. */
  public static native void call(
      long session,
      int target,
      byte[] method,
      OutgoingValue arguments,
      String trace,
      int window,
      byte[] id)
      throws YRException;

  public static native void cancel(long session, byte[] id) throws YRException;

  public static native String create(long session, String[] options, OutgoingValue arguments)
      throws YRException;

  public static native int bind(long session, String instance) throws YRException;

  public static native String awaitInstance(long session, String instance, long timeout)
      throws YRException;

  public static native void kill(long session, String instance, boolean wait, long timeout)
      throws YRException;

  public static native void startGroup(long session, String group, String[] settings)
      throws YRException;

  public static native void awaitGroup(long session, String group, long timeout) throws YRException;

  public static native void endGroup(long session, String group) throws YRException;
}
