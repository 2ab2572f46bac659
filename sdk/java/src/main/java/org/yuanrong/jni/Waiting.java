package org.yuanrong.jni;

import java.io.PrintStream;
import org.yuanrong.exception.YRException;

/**
 * yr/core/watches.h, items.h and output.h, with the conventions of {@link Core}. Not for programs.
 */
public final class Waiting {
  /** A flag of {@link #watch}: the ID is that of a generator. */
  public static final int ITEMS = 4;

  static {
    LoadUtil.loadLibrary();
  }

  private Waiting() {}

  public static native void obeyInterrupts(long session);

  /** Tokens are positive. */
  public static native byte watch(long session, byte[] id, int flags, long token)
      throws YRException;

  public static native void unwatch(long session, long token);

  /** Returns a token, negated if its object has failed; 0 when the session has ended. */
  public static native long nextWatch(long session);

  /** Returns null after the last item. */
  public static native byte[] nextItem(long session, byte[] generator, long timeout)
      throws YRException;

  public static native void closeItems(long session, byte[] generator);

  public static native void openOutput(long session) throws YRException;

  /** Calls {@link #print} until the job is over. */
  public static native void followOutput(long session);

  private static void print(int stream, byte[] lines) {
    PrintStream to = stream == 2 ? System.err : System.out;
    to.write(lines, 0, lines.length);
    to.flush();
  }
}
