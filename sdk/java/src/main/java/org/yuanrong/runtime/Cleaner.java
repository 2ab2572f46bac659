package org.yuanrong.runtime;

import java.lang.ref.PhantomReference;
import java.lang.ref.ReferenceQueue;
import java.util.concurrent.atomic.AtomicLong;

/**
 * Runs actions when their owners are unreachable, as {@code java.lang.ref.Cleaner} does from Java 9
 * on.
 */
public final class Cleaner {
  private static final ReferenceQueue<Object> QUEUE = new ReferenceQueue<>();

  /** Keeps what is registered reachable. Guarded by {@code QUEUE}, like all links. */
  private static Cleanable first;

  /**
   * How many are registered, and the fewest since the last collection. Guarded by {@code QUEUE}.
   */
  private static long registered;

  private static long fewest;

  private static final long OWNERS_PER_COLLECTION = 1_000_000;
  private static final long BYTES_PER_COLLECTION = 256 << 20;
  private static final AtomicLong WEIGHED = new AtomicLong();
  private static volatile long nextCollection = System.nanoTime();

  static {
    Thread thread =
        new Thread("yr-cleaner") {
          @Override
          public void run() {
            drain();
          }
        };
    thread.setDaemon(true);
    thread.start();
  }

  private Cleaner() {}

  /** Registers an action, which must not refer to its owner. */
  public static Cleanable register(Object owner, Runnable action) {
    return new Cleanable(owner) {
      @Override
      protected void release() {
        action.run();
      }
    };
  }

  /**
   * Counts shared memory that a small object is going to hold. The collector does not see it and
   * might never run, so it is run here, for at most a tenth of the time.
   */
  public static void weigh(long bytes) {
    if (WEIGHED.addAndGet(bytes) >= BYTES_PER_COLLECTION) {
      collect();
    }
  }

  private static void collect() {
    long start = System.nanoTime();
    if (start - nextCollection >= 0) {
      WEIGHED.set(0);
      synchronized (QUEUE) {
        fewest = registered;
      }
      System.gc();
      nextCollection = start + 10 * (System.nanoTime() - start);
    }
  }

  private static void drain() {
    while (true) {
      try {
        ((Cleanable) QUEUE.remove()).clean();
      } catch (InterruptedException | RuntimeException | OutOfMemoryError ignored) {
        // Ignore the failure, so that the other actions still run.
      }
    }
  }

  /** A registered action. Hot paths extend it, to allocate one object instead of two. */
  public abstract static class Cleanable extends PhantomReference<Object> {
    private Cleanable previous;
    private Cleanable next; // this, once it is cleaned

    protected Cleanable(Object owner) {
      super(owner, QUEUE);
      boolean many;
      synchronized (QUEUE) {
        next = first;
        if (next != null) {
          next.previous = this;
        }
        first = this;
        many = ++registered > 2 * fewest + OWNERS_PER_COLLECTION;
      }
      if (many) { // each is an entry in the tables of the node
        collect();
      }
    }

    /** Runs the action now, unless it has run. */
    public final void clean() {
      synchronized (QUEUE) {
        if (next == this) {
          return;
        }
        if (previous == null) {
          first = next;
        } else {
          previous.next = next;
        }
        if (next != null) {
          next.previous = previous;
        }
        previous = null;
        next = this;
        fewest = Math.min(fewest, --registered);
      }
      release();
    }

    protected abstract void release();
  }
}
