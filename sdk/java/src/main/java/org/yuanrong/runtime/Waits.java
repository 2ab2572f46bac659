package org.yuanrong.runtime;

import java.util.ArrayList;
import java.util.Arrays;
import java.util.List;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.ExecutionException;
import java.util.concurrent.Executor;
import java.util.concurrent.Executors;
import java.util.concurrent.FutureTask;
import java.util.concurrent.Semaphore;
import java.util.concurrent.TimeUnit;
import lombok.SneakyThrows;
import org.yuanrong.errorcode.ErrorCode;
import org.yuanrong.exception.YRException;
import org.yuanrong.jni.Core;
import org.yuanrong.jni.EditionRules;

/**
 * Waits outside native code, in which a virtual thread would keep its carrier. Not for programs.
 */
public final class Waits {
  /** Null before Java 21. */
  private static final Class<?> VIRTUAL_THREAD = findVirtualThread();

  /** A native method that may wait for long. */
  public interface Call<T> {
    T call() throws YRException;
  }

  /** The same without a result. */
  public interface Action {
    void run() throws YRException;
  }

  private Waits() {}

  static boolean isVirtual() {
    return Thread.currentThread().getClass() == VIRTUAL_THREAD;
  }

  /**
   * Throws 9008 if this thread is interrupted and the edition obeys that. The thread stays
   * interrupted.
   */
  public static void checkInterrupt(Engine engine) throws YRException {
    if (Thread.currentThread().isInterrupted() && engine.editionHas(EditionRules.JAVA_INTERRUPTS)) {
      throw Errors.of(ErrorCode.ERR_INTERRUPTED, "the thread was interrupted while it waited");
    }
  }

  /** Parks for as long as {@link Core#await} would wait. Returns false if the time is over. */
  public static boolean park(Engine engine, byte[] ids, int least, int flags, long timeout)
      throws YRException {
    Semaphore ended = new Semaphore(0);
    List<CompletableFuture<Byte>> watches = new ArrayList<>();
    CompletableFuture<Void> failure = new CompletableFuture<>();
    if ((flags & Core.UNTIL_FAILURE) != 0) {
      failure.thenRun(() -> ended.release(least));
    }
    try {
      for (int at = 0; at < ids.length; at += Core.ID_SIZE) {
        CompletableFuture<Byte> watch =
            engine.watch(Arrays.copyOfRange(ids, at, at + Core.ID_SIZE), flags);
        watches.add(watch);
        watch.thenAccept(
            state -> {
              ended.release();
              if (state == Core.FAILED) {
                failure.complete(null);
              }
            });
      }
      return acquire(engine, ended, least, timeout);
    } finally {
      watches.forEach(watch -> watch.cancel(false));
    }
  }

  private static boolean acquire(Engine engine, Semaphore permits, int count, long timeout)
      throws YRException {
    long limit = timeout < 0 ? Long.MAX_VALUE : TimeUnit.MILLISECONDS.toNanos(timeout);
    long began = System.nanoTime();
    boolean interrupted = false;
    try {
      while (true) {
        try {
          return permits.tryAcquire(
              count, limit - (System.nanoTime() - began), TimeUnit.NANOSECONDS);
        } catch (InterruptedException e) {
          Thread.currentThread().interrupt();
          checkInterrupt(engine);
          interrupted = Thread.interrupted();
        }
      }
    } finally {
      if (interrupted) {
        Thread.currentThread().interrupt();
      }
    }
  }

  /**
   * Makes a call. For a virtual thread, a platform thread makes it, and also gets its interrupts.
   */
  public static <T> T call(Call<T> call) throws YRException {
    return isVirtual() ? new HandedOver<>(call).result() : call.call();
  }

  /** As {@link #call}. */
  public static void run(Action action) throws YRException {
    call(
        () -> {
          action.run();
          return null;
        });
  }

  /** Makes a thread that does not keep the JVM alive. */
  public static Thread daemon(String name, Runnable body) {
    Thread thread = new Thread(body, name);
    thread.setDaemon(true);
    return thread;
  }

  private static Class<?> findVirtualThread() {
    try {
      return Class.forName("java.lang.VirtualThread", false, null);
    } catch (ClassNotFoundException e) {
      return null;
    }
  }

  /**
   * A call on a platform thread. Its caller always waits for the outcome, so that no result is
   * lost.
   */
  private static final class HandedOver<T> extends FutureTask<T> {
    private static final Executor THREADS =
        Executors.newCachedThreadPool(body -> daemon("yr-wait", body));

    private Thread runner; // guarded by this, like writes of interrupted
    private boolean interrupted;

    HandedOver(Call<T> call) {
      super(call::call);
    }

    @Override
    public void run() {
      setRunner(Thread.currentThread());
      super.run();
      setRunner(null);
    }

    @SneakyThrows // what the call has thrown
    T result() {
      THREADS.execute(this);
      try {
        while (true) {
          try {
            return get();
          } catch (InterruptedException e) {
            interrupt();
          }
        }
      } catch (ExecutionException e) {
        throw e.getCause();
      } finally {
        if (interrupted) {
          Thread.currentThread().interrupt();
        }
      }
    }

    private synchronized void interrupt() {
      interrupted = true;
      setRunner(runner);
    }

    private synchronized void setRunner(Thread thread) {
      runner = thread;
      if (interrupted && runner != null) {
        runner.interrupt();
      }
    }
  }
}
