package org.yuanrong.runtime;

import com.google.gson.Gson;
import java.util.ArrayList;
import java.util.Arrays;
import java.util.List;
import java.util.Map;
import java.util.UUID;
import java.util.concurrent.ConcurrentHashMap;
import java.util.function.Supplier;
import lombok.Getter;
import lombok.experimental.Accessors;
import org.yuanrong.Config;
import org.yuanrong.ConfigManager;
import org.yuanrong.api.Node;
import org.yuanrong.errorcode.ErrorCode;
import org.yuanrong.exception.YRException;
import org.yuanrong.jni.Core;
import org.yuanrong.jni.Tasks;
import org.yuanrong.runtime.config.RuntimeContext;
import org.yuanrong.runtime.server.LocalEngine;
import org.yuanrong.runtime.util.Constants;

/** A session of the core, and the table of this process's sessions. Not for programs. */
@Accessors(fluent = true)
public final class Session {
  /** By context. Sessions are added with the lock of the class held. */
  private static final Map<String, Session> OPEN = new ConcurrentHashMap<>();

  private static boolean flushesAtExit;

  /** Stays valid forever. Calls on a closed session fail with 9000. It is 0 in local mode. */
  @Getter private final long handle;

  @Getter private final Engine engine;
  @Getter private final boolean isWorker;
  @Getter private final ConfigManager config = new ConfigManager();
  @Getter private final ObjectStore objects = new ObjectStore(this);
  @Getter private final Instances instances = new Instances(this);
  final ProgramCode programCode = new ProgramCode(this);

  static {
    ConfigManager.setLookup(
        new Supplier<ConfigManager>() { // a lambda would slow down the start of a worker
          @Override
          public ConfigManager get() {
            Session session = find();
            return session == null ? new ConfigManager() : session.config;
          }
        });
  }

  private Session(long handle, Config given, boolean isWorker) throws YRException {
    this.handle = handle;
    engine = isLocal() ? new LocalEngine(given) : new ClusterEngine(handle);
    this.isWorker = isWorker;
    config.init(given);
    config.setJobId(info("job"));
    config.setRuntimeId(RuntimeContext.runtimeId);
  }

  /** Returns this thread's session, or null. */
  public static Session find() {
    return OPEN.get(RuntimeContext.RUNTIME_CONTEXT.get());
  }

  /** Returns this thread's session, or throws 4001. */
  public static Session current() throws YRException {
    return of(RuntimeContext.RUNTIME_CONTEXT.get());
  }

  /** Returns the session of a context, or throws 4001. */
  public static Session of(String context) throws YRException {
    Session session = context == null ? null : OPEN.get(context);
    if (session == null) {
      throw Errors.of(
          ErrorCode.ERR_INCORRECT_INIT_USAGE,
          "the current yr init status is abnormal, please init YR first");
    }
    return session;
  }

  /** Opens a driver's session and makes it this thread's. A worker keeps its session. */
  public static synchronized Session open(Config config) throws YRException {
    String context = contextFor(config);
    Session session = OPEN.get(context);
    if (session == null) {
      session = new Session(config.isLocalMode() ? 0 : Driver.connect(config), config, false);
      OPEN.put(context, session);
      flushAtExit();
    } else if (!session.isWorker) {
      throw Errors.of(
          ErrorCode.ERR_INCORRECT_INIT_USAGE, "Cannot init YR twice; call YR.Finalize() first");
    }
    RuntimeContext.RUNTIME_CONTEXT.set(context);
    return session;
  }

  /** Opens the session of a worker, as its environment says. */
  public static synchronized Session openWorker() throws YRException {
    long handle =
        Core.open(
            new Settings()
                .add("role", "worker")
                .add("language", "java")
                .add("language_version", System.getProperty("java.version"))
                .toArray());
    Config config = new Config();
    config.setDriver(false);
    config.setFunctionURN(Core.info(handle, "function"));
    config.setNs(Core.info(handle, "namespace"));
    config.setTenantId(Core.info(handle, "tenant"));
    Session session = new Session(handle, config, true);
    OPEN.put("", session);
    return session;
  }

  /** Ends a driver's session and its job. A worker's session ends with the worker. */
  public void close() {
    if (!isWorker && OPEN.values().remove(this)) {
      engine.close();
    }
  }

  /** Closes this thread's session, or throws 9000 if there is none. */
  public static void closeCurrent() throws YRException {
    Session session = find();
    if (session == null) {
      throw Errors.of(
          ErrorCode.ERR_FINALIZED, "there is nothing to finalize, please init YR first");
    }
    session.close();
    RuntimeContext.RUNTIME_CONTEXT.remove();
  }

  /** Asks the node to stop this worker. Does nothing in a driver. */
  public void exit() throws YRException {
    if (isLocal()) {
      throw Errors.needsCluster("YR.exit");
    }
    if (!config.isInCluster()) {
      throw Errors.of(ErrorCode.ERR_INCORRECT_FUNCTION_USAGE, "Not support exit out of cluster");
    }
    String instance = info("instance");
    if (!instance.isEmpty()) {
      instances.terminate(instance, false);
    } else if (isWorker) {
      Tasks.retire(handle);
    }
  }

  /** Returns whether calls run on threads of this process. */
  public boolean isLocal() {
    return handle == 0;
  }

  /** Returns the handle for a feature that needs a node, or throws 4006 in local mode. */
  public long handleFor(String feature) throws YRException {
    if (isLocal()) {
      throw Errors.needsCluster(feature);
    }
    return handle;
  }

  /** Returns the nodes of the cluster. */
  public List<Node> nodes() throws YRException {
    String json = Core.nodes(handleFor("YR.nodes"), requestTimeout());
    return new ArrayList<>(Arrays.asList(new Gson().fromJson(json, Node[].class)));
  }

  /** Returns a fact that {@code yr_info} knows, or the empty text. */
  public String info(String name) {
    return engine.info(name);
  }

  /** Returns the milliseconds that a request to the node may take. */
  public long requestTimeout() {
    return config.getRpcTimeout() == 0 ? Constants.NO_TIMEOUT : config.getRpcTimeout() * 1000L;
  }

  /** Turns the seconds that a program gives to an operation into the core's timeout. */
  public static long millis(int timeoutSec, String operation) throws YRException {
    if (timeoutSec < Constants.NO_TIMEOUT) {
      throw Errors.invalid(
          operation
              + " config timeout ("
              + timeoutSec
              + ") is invalid: it must be 0 or greater, or -1 for no limit");
    }
    return timeoutSec < 0 ? Constants.NO_TIMEOUT : timeoutSec * 1000L;
  }

  private static String contextFor(Config config) throws YRException {
    if (config == null) {
      throw Errors.invalid("the Config cannot be null");
    }
    if (config.isThreadLocal() && config.isEnableSetContext()) {
      throw Errors.invalid(
          "isThreadLocal and enableSetContext cannot be set to true at the same time");
    }
    if (config.isEnableSetContext()) {
      return UUID.randomUUID().toString();
    }
    return config.isThreadLocal() ? Long.toString(Thread.currentThread().getId()) : "";
  }

  /** Sessions are not closed then: the program's own hooks may still be using them. */
  private static void flushAtExit() {
    if (!flushesAtExit) {
      flushesAtExit = true;
      java.lang.Runtime.getRuntime()
          .addShutdownHook(
              new Thread(
                  () -> OPEN.values().forEach(session -> Core.flush(session.handle)), "yr-flush"));
    }
  }
}
