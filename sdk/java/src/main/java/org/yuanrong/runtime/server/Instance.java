package org.yuanrong.runtime.server;

import java.io.IOException;
import java.lang.reflect.Method;
import java.util.Objects;
import org.yuanrong.errorcode.ErrorCode;
import org.yuanrong.errorcode.ModuleCode;
import org.yuanrong.exception.YRException;
import org.yuanrong.runtime.Errors;
import org.yuanrong.runtime.Session;
import org.yuanrong.serialization.Decoder;
import org.yuanrong.serialization.Encoder;

/**
 * The user's object in a worker, its saved state and its hooks. Not for programs.
 *
 * <p>State is an array: whether it is what the constructor made, the name of the class, the object
 * as a bean, and since 0.5 the object's Java form, which older workers ignore.
 */
public final class Instance {
  private static final long TIMEOUT_MS = 30_000;

  private static volatile Instance current;

  private final Session session;
  private final UserLoader loader;
  private final TaskSource tasks;
  private final String id;
  private volatile Object object; // null in a worker of functions

  Instance(Session session, UserLoader loader, TaskSource tasks) {
    this.session = session;
    this.loader = loader;
    this.tasks = tasks;
    id = session.info("instance");
  }

  /** Returns the instance of this process, or in local mode that of this thread, or throws 4006. */
  public static Instance current(String operation) throws YRException {
    Session.current();
    Thread thread = Thread.currentThread();
    Instance found = thread instanceof Executor ? ((Executor) thread).worker.instance : current;
    if (found == null || found.object == null) {
      throw Errors.of(
          ErrorCode.ERR_INCORRECT_FUNCTION_USAGE,
          operation + " can only be called in a method of an instance");
    }
    return found;
  }

  public void save(long timeoutMs) throws YRException {
    save(false, timeoutMs);
  }

  /** Puts the saved object in the place of the instance, and runs its {@code yrRecover}. */
  public void load(long timeoutMs) throws YRException {
    Object saved = read(timeoutMs);
    if (saved == null) {
      throw Errors.of(ErrorCode.ERR_INNER_SYSTEM_ERROR, "Failed to load state: none was saved");
    }
    set(saved);
    hook("yrRecover");
  }

  Object get() {
    return object;
  }

  /**
   * In a restarted instance, goes on from the saved state. Returns false if the constructor must
   * run.
   */
  boolean restore() throws YRException {
    Object saved = isPositive("restarts") ? read(TIMEOUT_MS) : null;
    if (saved != null) {
      set(saved);
      hook("yrRecover");
    }
    return saved != null;
  }

  /**
   * Reads the state of the instance that is to get this build. Returns false if the worker was not
   * started for that.
   */
  boolean checksOthersState() throws YRException, ClassNotFoundException {
    String other = session.info("extension.yr_check_state");
    if (other.isEmpty()) {
      return false;
    }
    try (Decoder state = Decoder.open(Object.class, false)) {
      tasks.loadState(other, state, TIMEOUT_MS);
      if (state.elements() <= 3) {
        throw new IOException(
            "yr 0.4 has saved it without classes; have the instance restart first");
      }
      state.read(boolean.class);
      state.readStateByNames(classOf(state));
      return true;
    } catch (IOException e) {
      throw Errors.of(ErrorCode.ERR_DESERIALIZATION_FAILED, e.getMessage());
    }
  }

  /** Saves the state, as the node asks before an upgrade. */
  void save() throws YRException {
    save(TIMEOUT_MS);
  }

  /** Stores the newly constructed object. */
  void begin(Object made) throws YRException {
    set(Objects.requireNonNull(made, "the factory of the instance returned null"));
    if (isPositive("restarts")) {
      hook("yrRecover");
    } else if (isPositive("recover_retry_times")) {
      try {
        save(true, TIMEOUT_MS);
      } catch (YRException e) {
        System.err.println("yr: a restart will run the constructor again. " + e.getErrorMessage());
      }
    }
  }

  /** Runs the shutdown hook. Failures go to the worker's log: there is no caller. */
  void end(int graceSec, boolean goesOn) {
    if (object == null) {
      return;
    }
    try {
      try {
        if (goesOn) {
          save(TIMEOUT_MS);
        }
      } finally {
        hook("yrShutdown", graceSec);
      }
    } catch (YRException e) {
      e.printStackTrace();
    }
  }

  private void set(Object value) {
    object = value;
    if (!session.isLocal()) {
      current = this;
    }
  }

  private void save(boolean initial, long timeoutMs) throws YRException {
    Object value = object;
    try (Encoder state = Encoder.open(session)) {
      tasks.saveState(id, state.state(initial, value), timeoutMs);
    } catch (YRException e) {
      throw Errors.in("Failed to save state", e);
    }
  }

  /**
   * Returns the saved object; null if there is none, or if only the initial state was saved and is
   * unreadable.
   */
  private Object read(long timeoutMs) throws YRException {
    boolean initial = false;
    try (Decoder state = Decoder.open(Object.class, false)) {
      tasks.loadState(id, state, timeoutMs);
      int elements = state.elements();
      if (elements == 0) {
        return null;
      }
      initial = (Boolean) state.read(boolean.class);
      Class<?> type = classOf(state);
      return elements > 3 ? state.readState(type, initial) : state.read(type);
    } catch (YRException e) {
      throw Errors.in("Failed to load state", e);
    } catch (IOException | ClassNotFoundException e) {
      if (initial) {
        return null;
      }
      Throwable cause = e.getCause();
      if (cause == null) { // not a failure of Jackson
        throw Errors.of(
            ErrorCode.ERR_INNER_SYSTEM_ERROR, "Failed to load state: " + e.getMessage());
      }
      throw Errors.of(
          ErrorCode.ERR_INNER_SYSTEM_ERROR,
          "Failed to load state: Catch "
              + cause.getClass().getSimpleName()
              + " while running LoadInstance: "
              + cause.getMessage()
              + "; the class needs a constructor without arguments, and a field for each getter");
    }
  }

  private Class<?> classOf(Decoder state) throws IOException, ClassNotFoundException {
    String name = (String) state.read(String.class);
    return loader.require(name.split(" ", 2)[0]); // a remark for older workers may follow
  }

  private void hook(String name, Object... arguments) throws YRException {
    Object target = object;
    try {
      Method method =
          arguments.length == 0
              ? target.getClass().getMethod(name)
              : target.getClass().getMethod(name, int.class);
      method.setAccessible(true);
      method.invoke(target, arguments);
    } catch (NoSuchMethodException ignored) {
      // Hooks are optional.
    } catch (ReflectiveOperationException e) {
      throw new YRException(
          ErrorCode.ERR_INNER_SYSTEM_ERROR,
          ModuleCode.RUNTIME,
          "Failed to invoke user " + name + " function: " + e.getCause(),
          e.getCause());
    }
  }

  private boolean isPositive(String fact) {
    return Integer.parseInt("0" + session.info(fact)) > 0;
  }
}
