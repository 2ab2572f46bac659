package org.yuanrong.jni;

import java.util.Map;
import org.yuanrong.exception.YRException;

/** The worker's side of the C interface (yr/core/worker.h, state.h). Not for programs. */
public final class Tasks {
  // The kinds of tasks.
  public static final byte FUNCTION = 0;
  public static final byte CONSTRUCT = 1;
  public static final byte METHOD = 2;

  static {
    LoadUtil.loadLibrary();
  }

  private Tasks() {}

  /**
   * Replaces the environment that native code and child processes see by these {@code NAME=value}.
   */
  public static native void setEnvironment(String[] variables);

  /** Returns the map behind an unmodifiable one, which reflection may not reach from Java 16 on. */
  public static native Map<String, String> modifiable(Map<String, String> map);

  /**
   * Waits for a task, which ends with one {@link #succeed} or {@link #fail} that returns. 0: the
   * worker is to stop.
   */
  public static native long next(long session);

  /**
   * Reads a task's arguments, and its name: a byte for its kind, then {@code class::symbol} or the
   * method. Returns the name's length.
   */
  public static native int read(long task, byte[] name, IncomingValue arguments) throws YRException;

  /** Reads the value of one of the arguments that are references. */
  public static native void value(long session, long task, int index, byte[] id, IncomingValue into)
      throws YRException;

  public static native boolean wantsItems(long task);

  /** Sends an item, and returns whether the caller wants more. */
  public static native boolean give(long session, long task, OutgoingValue item) throws YRException;

  public static native void succeed(long session, long task, OutgoingValue result)
      throws YRException;

  public static native void fail(long session, long task, int code, String text);

  public static native void retire(long session);

  public static native void stop(long session);

  /**
   * Returns the milliseconds of grace, and in {@code save[0]} whether the instance goes on
   * elsewhere.
   */
  public static native long awaitStop(long session, boolean[] save);

  public static native void saveState(
      long session, String instance, OutgoingValue state, long timeout) throws YRException;

  public static native void loadState(
      long session, String instance, IncomingValue into, long timeout) throws YRException;

  public static native void measure(
      long session, boolean counter, String name, String help, String unit, double value)
      throws YRException;
}
