package org.yuanrong.runtime.server;

import java.util.ArrayDeque;
import java.util.ArrayList;
import java.util.List;
import java.util.Queue;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.Semaphore;
import org.yuanrong.jni.Core;

/**
 * A call in local mode, which is also the object of its result. Safe for concurrent use once it is
 * submitted.
 */
final class LocalCall extends LocalObject {
  private static final int DEFAULT_WINDOW = 64;

  /** As {@code Tasks.read} gives it. */
  final byte[] name;

  final byte[] arguments;
  final List<LocalObject> dependencies = new ArrayList<>();

  /** The further attempts that a failure may use. */
  volatile int retries;

  /**
   * A permit for each item that the generator may send without pausing; null unless it is a
   * generator.
   */
  final Semaphore window;

  private final Queue<LocalObject> items =
      new ArrayDeque<>(); // guarded by this, like the fields below
  private CompletableFuture<Byte> nextItem = new CompletableFuture<>();
  private boolean closed;
  private Thread runner;

  LocalCall(long number, byte[] name, byte[] arguments, int window) {
    super(number);
    this.name = name;
    this.arguments = arguments;
    this.window = window < 0 ? null : new Semaphore((window == 0 ? DEFAULT_WINDOW : window) - 1);
  }

  /** Names the thread that runs the call, or null. Returns false if the call has ended. */
  synchronized boolean runOn(Thread thread) {
    runner = hasEnded() ? null : thread;
    return runner != null;
  }

  /** Fails the call, and interrupts its code. */
  void abort(int code, String text) {
    fail(code, text);
    synchronized (this) {
      if (runner != null) {
        runner.interrupt();
      }
    }
  }

  /** Adds an item, waits for the window, and returns whether the caller wants more. */
  boolean give(LocalObject item) {
    retries = 0;
    synchronized (this) {
      if (closed || hasEnded()) {
        return false;
      }
      items.add(item);
      nextItem.complete(Core.READY);
    }
    window.acquireUninterruptibly();
    synchronized (this) {
      return !closed && !hasEnded();
    }
  }

  /** Returns a future that is done while {@link #take} has an item or the end. */
  synchronized CompletableFuture<Byte> nextItem() {
    return nextItem;
  }

  /** Returns null at the end. */
  synchronized LocalObject take() {
    LocalObject item = items.poll();
    if (items.isEmpty() && !closed && !hasEnded()) {
      nextItem = new CompletableFuture<>();
    }
    window.release();
    return item;
  }

  synchronized void closeItems() {
    closed = true;
    items.clear();
    onEnd();
  }

  @Override
  void onEnd() {
    if (window == null) {
      return;
    }
    if (error != null && !closed) {
      items.add(this);
    }
    nextItem.complete(Core.READY);
    window.release();
  }
}
