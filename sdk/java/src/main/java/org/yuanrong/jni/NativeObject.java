package org.yuanrong.jni;

import org.yuanrong.runtime.Cleaner;

/**
 * Owns a client, buffer, producer or consumer of the native library until it is released or
 * unreachable. Not for programs.
 *
 * <p>It has a number in a table rather than a pointer, so a call after the release fails and one
 * during it goes on safely.
 */
public final class NativeObject {
  private final long number; // read by native methods
  private final Cleaner.Cleanable cleanable;
  private volatile boolean released;

  public NativeObject(long number) {
    this.number = number;
    cleanable = Cleaner.register(this, () -> DataSystem.release(number));
    released = number == 0;
  }

  public boolean isReleased() {
    return released;
  }

  /**
   * Runs {@code last} and releases the object, even if that throws. Returns false, doing nothing,
   * the second time.
   */
  public synchronized boolean release(Runnable last) {
    if (released) {
      return false;
    }
    released = true;
    try {
      last.run();
    } finally {
      cleanable.clean();
    }
    return true;
  }
}
