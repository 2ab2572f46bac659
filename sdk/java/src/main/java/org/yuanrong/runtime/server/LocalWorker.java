package org.yuanrong.runtime.server;

import java.util.Map;
import java.util.concurrent.BlockingQueue;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.ConcurrentHashMap;
import java.util.concurrent.LinkedBlockingQueue;
import org.yuanrong.exception.YRException;
import org.yuanrong.jni.IncomingValue;
import org.yuanrong.jni.Local;
import org.yuanrong.jni.OutgoingValue;
import org.yuanrong.runtime.Session;
import org.yuanrong.runtime.config.RuntimeContext;

/**
 * Gives the calls of one instance, or of all functions, to a real {@link Worker} in this process.
 */
final class LocalWorker implements TaskSource {
  private static final int DEPENDENCY_FAILED = 4306;
  private static final int GRACE_SEC = 30;
  private static final long STOP = 0;

  /** Null in the worker of functions. */
  final LocalCall constructor;

  private final LocalEngine engine;
  private final Worker worker;
  private final String context = RuntimeContext.RUNTIME_CONTEXT.get();
  private final boolean ordered;

  /** The calls that are waiting or running, by their numbers. */
  private final Map<Long, LocalCall> calls = new ConcurrentHashMap<>();

  private final BlockingQueue<Long> runnable = new LinkedBlockingQueue<>();

  /** What the next call waits for, besides its arguments. Guarded by this. */
  private CompletableFuture<?> previous = CompletableFuture.completedFuture(null);

  /** Has the error of all further calls, once the worker is stopped. */
  private final LocalObject stopped = new LocalObject(0);

  private volatile byte[] savedState;

  LocalWorker(LocalEngine engine, LocalCall constructor, int concurrency) throws YRException {
    this.engine = engine;
    this.constructor = constructor;
    ordered = concurrency == 1;
    worker = new Worker(Session.current(), engine.loader, this, concurrency);
  }

  void start() {
    worker.addThread();
  }

  synchronized void submit(LocalCall call) {
    if (stopped.hasEnded()) {
      call.fail(stopped.errorCode, stopped.error);
      return;
    }
    calls.put(call.number, call);
    CompletableFuture<?> arguments =
        CompletableFuture.allOf(
            call.dependencies.stream()
                .map(object -> object.state)
                .toArray(CompletableFuture<?>[]::new));
    CompletableFuture<?> queued =
        previous.runAfterBoth(
            CompletableFuture.anyOf(arguments, call.state), () -> runnable.add(call.number));
    if (call == constructor) {
      previous = call.state;
    } else if (ordered) {
      previous = queued;
    }
  }

  boolean isStopped() {
    return stopped.hasEnded();
  }

  /** Fails the unfinished calls, ends the threads, and runs the instance's shutdown hook. */
  void stop(int code, String text) {
    synchronized (this) {
      if (stopped.hasEnded()) {
        return;
      }
      stopped.fail(code, text);
    }
    calls.values().forEach(call -> call.abort(code, text));
    runnable.add(STOP);
    worker.instance.end(GRACE_SEC, false);
  }

  @Override
  public long next() {
    RuntimeContext.RUNTIME_CONTEXT.set(context);
    for (long task = take(); !isStopped(); task = take()) {
      LocalCall call = calls.get(task);
      for (LocalObject argument : call.dependencies) {
        if (argument.error != null) {
          call.fail(
              DEPENDENCY_FAILED, "an argument (" + argument.id + ") failed: " + argument.error);
        }
      }
      if (call.runOn(Thread.currentThread())) {
        return task;
      }
      fail(task, call.errorCode, call.error);
    }
    runnable.add(STOP); // for the next thread
    return STOP;
  }

  private long take() {
    while (true) {
      try {
        return runnable.take();
      } catch (InterruptedException ignored) {
        // The interrupt was meant for a call that has ended.
      }
    }
  }

  @Override
  public int read(long task, byte[] name, IncomingValue arguments) throws YRException {
    LocalCall call = calls.get(task);
    System.arraycopy(call.name, 0, name, 0, call.name.length);
    Local.read(call.arguments, arguments);
    return call.name.length;
  }

  @Override
  public void value(long task, int index, byte[] id, IncomingValue into) throws YRException {
    engine.find(id).read(into);
  }

  @Override
  public boolean wantsItems(long task) {
    return calls.get(task).window != null;
  }

  @Override
  public boolean give(long task, OutgoingValue item) throws YRException {
    return calls.get(task).give(engine.store(item));
  }

  @Override
  public void succeed(long task, OutgoingValue result) throws YRException {
    byte[] bytes = Local.write(result);
    LocalCall call = calls.remove(task);
    call.runOn(null);
    call.succeed(bytes);
  }

  @Override
  public void fail(long task, int code, String text) {
    LocalCall call = calls.get(task);
    call.runOn(null);
    if (call == constructor) {
      stop(code, text);
    } else if (!call.hasEnded() && call.retries-- > 0) {
      runnable.add(task);
    } else {
      calls.remove(task).fail(code, text);
    }
  }

  @Override
  public void retire() {
    // There is no process to replace.
  }

  @Override
  public void saveState(String instance, OutgoingValue state, long timeout) throws YRException {
    savedState = Local.write(state);
  }

  @Override
  public void loadState(String instance, IncomingValue into, long timeout) throws YRException {
    if (savedState != null) {
      Local.read(savedState, into);
    }
  }
}
