package org.yuanrong.runtime;

import java.nio.charset.StandardCharsets;
import java.util.HashMap;
import java.util.HashSet;
import java.util.Map;
import java.util.Set;
import java.util.concurrent.TimeUnit;
import lombok.AccessLevel;
import lombok.RequiredArgsConstructor;
import org.yuanrong.GroupOptions;
import org.yuanrong.errorcode.ErrorCode;
import org.yuanrong.errorcode.ModuleCode;
import org.yuanrong.exception.YRException;
import org.yuanrong.jni.Core;
import org.yuanrong.serialization.Encoder;

/** The instances and groups of one session. Not for programs. */
@RequiredArgsConstructor(access = AccessLevel.PACKAGE)
public final class Instances {
  private static final String DEFAULT_NAMESPACE = "yr_defalut_namespace";
  private static final int MAX_NAME_BYTES = 64;
  private static final long START_SEC = 3;
  private static final long KILL_TIMEOUT_MS = 30_000;
  private static final long DEFAULT_GROUP_TIMEOUT_MS = 30_000;

  private final Session session;

  /** Groups that have members. Guarded by this, like {@link #started}. */
  private final Set<String> groups = new HashSet<>();

  /** The timeouts of the started groups. */
  private final Map<String, Long> started = new HashMap<>();

  /** Until when, by {@link System#nanoTime}, the newest instance may still be starting. */
  private volatile long startingUntil = System.nanoTime();

  String create(Settings settings, String name, String namespace, String group, Encoder arguments)
      throws YRException {
    if (name != null && !name.isEmpty()) {
      String space = or(or(namespace, session.config().getNs()), DEFAULT_NAMESPACE);
      if ((space + "-" + name).getBytes(StandardCharsets.UTF_8).length > MAX_NAME_BYTES) {
        throw Errors.invalid(
            "the instance id "
                + space
                + "-"
                + name
                + " is longer than "
                + MAX_NAME_BYTES
                + " bytes");
      }
      settings.add("name", name).add("namespace", space).add("get_if_exists", true);
    }
    String id = session.engine().create(settings.add("group", group).toArray(), arguments);
    startingUntil = System.nanoTime() + TimeUnit.SECONDS.toNanos(START_SEC);
    if (group != null && !group.isEmpty()) {
      synchronized (this) {
        groups.add(group);
      }
    }
    return id;
  }

  int bind(String id) throws YRException {
    return session.engine().bind(checked(id));
  }

  /** Waits until an instance runs, and returns the ID by which other processes know it. */
  public String realId(String id) throws YRException {
    return session.engine().awaitInstance(checked(id), session.requestTimeout());
  }

  /**
   * Ends an instance. One that was just created gets a moment to start, so that its shutdown hook
   * runs.
   */
  public void terminate(String id, boolean wait) throws YRException {
    long startupWait = TimeUnit.NANOSECONDS.toMillis(startingUntil - System.nanoTime());
    if (startupWait > 0) {
      try {
        session.engine().awaitInstance(checked(id), startupWait);
      } catch (YRException ignored) {
        // The instance has failed or is not scheduled yet. Terminate it anyway.
      }
    }
    session.engine().kill(checked(id), wait, wait ? session.requestTimeout() : KILL_TIMEOUT_MS);
  }

  public synchronized void startGroup(String name, GroupOptions options) throws YRException {
    long timeout =
        options.getTimeout() == 0
            ? DEFAULT_GROUP_TIMEOUT_MS
            : Session.millis(options.getTimeout(), "group");
    if (!groups.contains(name)) {
      throw noGroup("no instance has the groupName " + name);
    }
    if (!started.containsKey(name)) {
      Core.startGroup(
          session.handle(),
          name,
          new Settings()
              .add("timeout_ms", timeout)
              .add("same_lifecycle", options.isSameLifecycle())
              .toArray());
      started.put(name, timeout);
    }
  }

  public void awaitGroup(String name) throws YRException {
    Long timeout;
    synchronized (this) {
      timeout = started.get(name);
    }
    if (timeout == null) {
      throw noGroup(name + " was not invoked");
    }
    try {
      Waits.run(() -> Core.awaitGroup(session.handle(), name, timeout));
    } catch (YRException e) {
      if (e.getErrorCode() != ErrorCode.ERR_GET_OPERATION_FAILED) {
        throw e;
      }
      throw new YRException(
          ErrorCode.ERR_USER_FUNCTION_EXCEPTION,
          ModuleCode.CORE,
          "group timeout: " + e.getErrorMessage());
    }
  }

  public synchronized void endGroup(String name) throws YRException {
    started.remove(name);
    if (groups.remove(name)) {
      Core.endGroup(session.handle(), name);
    }
  }

  private static YRException noGroup(String why) {
    return Errors.invalid("group not exist, please select correct group: " + why);
  }

  private static String checked(String id) throws YRException {
    if (id == null || id.isEmpty()) {
      throw Errors.of(
          ErrorCode.ERR_INSTANCE_ID_EMPTY,
          "the handle has no instance: it was cleared, or nothing was imported into it");
    }
    return id;
  }

  private static String or(String text, String fallback) {
    return text == null || text.isEmpty() ? fallback : text;
  }
}
