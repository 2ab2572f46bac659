package org.yuanrong.runtime.server;

import java.nio.ByteBuffer;
import java.nio.charset.StandardCharsets;
import java.util.Arrays;
import java.util.Map;
import java.util.concurrent.ConcurrentHashMap;
import java.util.concurrent.CountDownLatch;
import java.util.concurrent.atomic.AtomicInteger;
import org.yuanrong.jni.Core;
import org.yuanrong.jni.Tasks;
import org.yuanrong.runtime.Session;

/** The lifecycle of a worker: the threads that run its tasks, and its end. */
final class Worker {
  /** How long the JVM's shutdown hooks have in a worker of functions. */
  private static final long HOOKS_MS = 1000;

  final Session session;
  final UserLoader loader;
  final TaskSource tasks;
  final Instance instance;

  /** By the name that {@link Tasks#read} gives. */
  private final Map<ByteBuffer, Routine> routines = new ConcurrentHashMap<>();

  private final int concurrency;
  private final AtomicInteger threads = new AtomicInteger();
  private final AtomicInteger busy = new AtomicInteger();
  private final CountDownLatch ended = new CountDownLatch(1);

  Worker(Session session, UserLoader loader) {
    this(
        session,
        loader,
        new NodeTasks(session.handle()),
        Integer.parseInt(session.info("concurrency")));
  }

  Worker(Session session, UserLoader loader, TaskSource tasks, int concurrency) {
    this.session = session;
    this.loader = loader;
    this.tasks = tasks;
    this.concurrency = concurrency;
    instance = new Instance(session, loader, tasks);
  }

  /**
   * Serves until the node says stop, then ends the process, whatever threads user code has left.
   */
  void run() {
    Thread.currentThread().setContextClassLoader(loader);
    Runtime.getRuntime()
        .addShutdownHook(
            new Thread("yr-signal") {
              @Override
              public void run() {
                stopIfSignalled();
              }
            });
    addThread();
    boolean[] save = new boolean[1];
    long graceMs = Tasks.awaitStop(session.handle(), save);
    haltAfter(Math.max(graceMs, HOOKS_MS));
    instance.end((int) ((graceMs + 999) / 1000), save[0]);
    Core.close(session.handle());
    ended.countDown();
    if (instance.get() == null) {
      haltAfter(HOOKS_MS);
    }
    System.exit(0);
  }

  /** Keeps one thread waiting for the next task, as far as the concurrency allows. */
  void begin() {
    if (busy.incrementAndGet() >= threads.get() && threads.get() < concurrency) {
      addThread();
    }
  }

  void end() {
    busy.decrementAndGet();
  }

  Routine routine(ByteBuffer name) throws ReflectiveOperationException {
    Routine routine = routines.get(name);
    if (routine == null) {
      byte[] copy = Arrays.copyOf(name.array(), name.limit());
      routine =
          new Routine(this, copy[0], new String(copy, 1, copy.length - 1, StandardCharsets.UTF_8));
      routines.put(ByteBuffer.wrap(copy), routine);
    }
    return routine;
  }

  synchronized void addThread() {
    if (threads.get() < concurrency) {
      new Executor(this, threads.incrementAndGet()).start();
    }
  }

  /**
   * SIGTERM is a request to stop, while {@code System.exit} in user code is a failure. Java tells
   * them apart by the thread only.
   */
  private void stopIfSignalled() {
    if (ended.getCount() == 0) {
      return;
    }
    if (Thread.getAllStackTraces().keySet().stream()
        .noneMatch(thread -> thread.getName().equals("SIGTERM handler"))) {
      haltAfter(HOOKS_MS);
      return;
    }
    Tasks.stop(session.handle());
    try {
      ended.await();
    } catch (InterruptedException e) {
      Thread.currentThread().interrupt();
    }
  }

  private static void haltAfter(long millis) {
    Thread thread =
        new Thread("yr-halt") {
          @Override
          public void run() {
            try {
              sleep(millis);
            } catch (InterruptedException e) {
              interrupt();
            }
            Runtime.getRuntime().halt(1);
          }
        };
    thread.setDaemon(true);
    thread.start();
  }
}
