package org.yuanrong.runtime.server;

import java.io.IOException;
import java.lang.reflect.InvocationTargetException;
import java.nio.ByteBuffer;
import java.nio.charset.StandardCharsets;
import java.util.Collections;
import java.util.Iterator;
import org.yuanrong.errorcode.ErrorCode;
import org.yuanrong.exception.YRException;
import org.yuanrong.jni.Tasks;
import org.yuanrong.runtime.Errors;
import org.yuanrong.runtime.RemoteThrowable;
import org.yuanrong.serialization.Decoder;
import org.yuanrong.serialization.Encoder;
import org.yuanrong.serialization.ProgramClasses;

/** A thread that runs tasks. Each task gets a result or an error, or else the process ends. */
final class Executor extends Thread {
  private static final int MAX_NAME = 4096;
  private static final String SAVE_METHOD = "__yr_save__"; // the node calls it before an upgrade
  private static final ErrorCode USER_ERROR = ErrorCode.ERR_USER_FUNCTION_EXCEPTION;

  /**
   * Released when the heap is full, so that the error can still be reported. For its first report,
   * Java 25 generates classes, for which 512 KiB are too little.
   */
  private static volatile byte[] reserve =
      new byte[(int) Math.min(Runtime.getRuntime().maxMemory() / 16, 4 << 20)];

  final Worker worker;
  private final TaskSource tasks;
  private final ByteBuffer name = ByteBuffer.allocate(MAX_NAME);
  private final Decoder arguments = new Decoder();

  /** Of the current task. */
  private boolean callerIsJava;

  Executor(Worker worker, int number) {
    super("yr-task-" + number);
    this.worker = worker;
    tasks = worker.tasks;
    setDaemon(worker.session.isLocal());
    setContextClassLoader(worker.loader);
    ProgramClasses.use(worker.loader);
  }

  @Override
  public void run() {
    Runtime jvm = Runtime.getRuntime();
    try {
      for (long task = tasks.next(); task != 0; task = tasks.next()) {
        worker.begin();
        execute(task);
        worker.end();
        Thread.interrupted(); // clears the flag for the next task
      }
    } catch (Throwable e) { // not even an error could be sent: the node tells the callers
      try {
        e.printStackTrace();
      } finally {
        jvm.halt(1);
      }
    }
  }

  // hot
  private void execute(long task) {
    try (Encoder result = Encoder.open(worker.session)) {
      tasks.succeed(task, result.value(call(task), callerIsJava));
    } catch (InvocationTargetException e) {
      fail(task, USER_ERROR, e.getCause());
    } catch (ExceptionInInitializerError | OutOfMemoryError e) {
      fail(task, USER_ERROR, e);
    } catch (Throwable e) {
      fail(task, ErrorCode.ERR_INNER_SYSTEM_ERROR, e);
    }
  }

  private Object call(long task) throws ReflectiveOperationException, IOException, YRException {
    try {
      name.put(0, Tasks.FUNCTION); // for constructs(), if the name cannot be read
      name.limit(tasks.read(task, name.array(), arguments));
      callerIsJava = arguments.isFromJava();
      if (constructs()) {
        if (!worker.instance.checksOthersState() && !worker.instance.restore()) {
          worker.instance.begin(runRoutine(task));
        }
        return null;
      }
      Object result = runRoutine(task);
      return tasks.wantsItems(task) ? give(task, result) : result;
    } finally {
      arguments.close();
    }
  }

  private Object runRoutine(long task)
      throws ReflectiveOperationException, IOException, YRException {
    Routine routine;
    try {
      routine = worker.routine(name);
    } catch (NoSuchMethodException e) {
      if (!new String(name.array(), 1, name.limit() - 1, StandardCharsets.UTF_8)
          .equals(SAVE_METHOD)) {
        throw e;
      }
      worker.instance.save();
      return null;
    }
    callerIsJava |= routine.hasDescriptor;
    return routine.run(task, arguments);
  }

  /**
   * Sends the elements of an iterator as items, and returns their number. Closes a closeable
   * iterator.
   */
  private long give(long task, Object result) throws InvocationTargetException {
    Iterator<?> items =
        result instanceof Iterator
            ? (Iterator<?>) result
            : Collections.singleton(result).iterator();
    long count = 0;
    try {
      try {
        for (; items.hasNext(); count++) {
          try (Encoder item = Encoder.open(worker.session)) {
            if (!tasks.give(task, item.value(items.next(), callerIsJava))) {
              break;
            }
          }
        }
      } finally {
        if (items instanceof AutoCloseable) {
          ((AutoCloseable) items).close();
        }
      }
    } catch (Exception e) {
      throw new InvocationTargetException(e);
    }
    return count;
  }

  private void fail(long task, ErrorCode code, Throwable thrown) {
    if (thrown instanceof OutOfMemoryError || thrown instanceof ExceptionInInitializerError) {
      reserve = null;
      tasks.retire();
    }
    String text = RemoteThrowable.format(thrown, callerIsJava && code == USER_ERROR);
    if (constructs()) {
      tasks.fail(task, USER_ERROR.getValue(), Errors.CREATION + text);
    } else {
      tasks.fail(task, code.getValue(), text);
    }
  }

  private boolean constructs() {
    return name.get(0) == Tasks.CONSTRUCT;
  }
}
