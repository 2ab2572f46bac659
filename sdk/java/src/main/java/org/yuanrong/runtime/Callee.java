package org.yuanrong.runtime;

import java.lang.reflect.Type;
import java.nio.charset.StandardCharsets;
import java.util.Objects;
import lombok.RequiredArgsConstructor;
import org.yuanrong.ConfigManager;
import org.yuanrong.InvokeOptions;
import org.yuanrong.exception.YRException;
import org.yuanrong.jni.Core;
import org.yuanrong.runtime.client.ObjectRef;
import org.yuanrong.runtime.util.Constants;
import org.yuanrong.serialization.Encoder;
import org.yuanrong.utils.SdkUtils;

/** A function, a method or a constructor of any language that can be called. Not for programs. */
public final class Callee {
  /** Stands for options that are null. Never changed. */
  private static final InvokeOptions DEFAULTS = new InvokeOptions();

  private final String language;
  private final String module;
  private final String symbol;
  private final String urn;
  private final Class<?> local;
  private final Class<?> resultClass;
  private final Type resultType;
  private final byte[] method;

  private volatile Definition last;

  /** Names code that this program need not have. A null URN is that of the configuration. */
  public Callee(String language, String module, String symbol, String urn, Class<?> result) {
    this(language, module, symbol, urn, null, result, result);
  }

  /** Names code that the program has: {@code local} is a class of its class path. */
  Callee(
      String language,
      String module,
      String symbol,
      String urn,
      Class<?> local,
      Class<?> resultClass,
      Type resultType) {
    this.language = language;
    this.module = module;
    this.symbol = Objects.toString(symbol, "");
    this.urn = urn;
    this.local = local;
    this.resultClass = resultClass;
    this.resultType = resultType;
    method = this.symbol.getBytes(StandardCharsets.UTF_8);
  }

  /** Returns whether an instance with these options runs each caller's calls in their order. */
  public static boolean isOrdered(InvokeOptions options) {
    return options == null
        || options.isNeedOrder()
        || "1".equals(options.getCustomExtensions().getOrDefault(Constants.CONCURRENCY, "1"));
  }

  /** Calls it as a function. */
  public ObjectRef call(InvokeOptions options, Object[] arguments) throws YRException {
    Session session = Session.current();
    return send(
        session, define(session, options == null ? DEFAULTS : options), null, options, arguments);
  }

  /** Calls it as a method of an instance. */
  public ObjectRef callOn(String instance, InvokeOptions options, Object[] arguments)
      throws YRException {
    Session session = Session.current();
    try {
      return send(session, session.instances().bind(instance), method, options, arguments);
    } catch (YRException e) {
      throw Errors.in("failed to invokeByInstanceID", e);
    }
  }

  /** Starts making an instance with it, and returns the ID. Name and namespace may be null. */
  public String create(String name, String namespace, InvokeOptions options, Object[] arguments)
      throws YRException {
    Session session = Session.current();
    InvokeOptions given = options == null ? DEFAULTS : options;
    Settings settings = settings(session, given).add("ordered", isOrdered(given));
    try (Encoder encoder = Encoder.open(session)) {
      if (given.getRecoverRetryTimes() < 0) { // programs search for this spelling
        throw Errors.invalid(
            "recoverRetryTimes "
                + given.getRecoverRetryTimes()
                + " is invalid, which must be non-nagative");
      }
      return session
          .instances()
          .create(settings, name, namespace, given.getGroupName(), encode(encoder, arguments));
    } catch (YRException e) {
      throw Errors.in("failed to CreateInstance", e);
    }
  }

  /** {@code invoke(null)} passes no array, and means one argument. */
  static Object[] orNull(Object[] arguments) {
    return arguments == null ? new Object[1] : arguments;
  }

  // hot
  private ObjectRef send(
      Session session, int target, byte[] name, InvokeOptions options, Object[] arguments)
      throws YRException {
    byte[] id = new byte[Core.ID_SIZE];
    int window = options instanceof ItemOptions ? ((ItemOptions) options).window : -1;
    try (Encoder encoder = Encoder.open(session)) {
      encode(encoder, arguments);
      session
          .engine()
          .call(target, name, encoder, options == null ? null : options.getTraceId(), window, id);
    }
    return window < 0
        ? ObjectRef.adopt(session, id, resultClass, resultType)
        : ObjectRef.uncounted(id, resultType);
  }

  private Encoder encode(Encoder encoder, Object[] arguments) throws YRException {
    encoder.arguments(orNull(arguments), isJava());
    boolean byName = local == null; // otherwise the descriptor shows that the caller is Java
    return byName && isJava() ? encoder.fromJava() : encoder;
  }

  private int define(Session session, InvokeOptions options) throws YRException {
    Definition known = last;
    if (known != null && known.session == session && known.options.equals(options)) {
      return known.target;
    }
    int target = session.engine().define(settings(session, options).toArray());
    InvokeOptions copy = options == DEFAULTS ? options : new InvokeOptions(options);
    if (copy.getScheduleAffinities().isEmpty()) { // a copy shares them, and would miss a change
      last = new Definition(session, copy, target);
    }
    return target;
  }

  private Settings settings(Session session, InvokeOptions options) throws YRException {
    String function = function(session.config());
    Settings settings =
        Options.of(options)
            .add("language", language)
            .add("module", module)
            .add("symbol", symbol)
            .add("function", function);
    if (!isJava() || session.isLocal()) {
      return settings;
    }
    String name = symbol.split("\\(", 2)[0];
    settings.add("title", name.isEmpty() ? module : module + "." + name);
    if (function.isEmpty() && session.isWorker()) {
      settings.add("env." + ClassPath.PROGRAM_VARIABLE, System.getenv(ClassPath.PROGRAM_VARIABLE));
    } else if (function.isEmpty() && local != null && !session.config().hasCodePath()) {
      session.programCode.addTo(settings, local);
    }
    return settings;
  }

  /**
   * Returns the URN of the registered function that has the code; empty if the job's code paths
   * have it.
   */
  private String function(ConfigManager config) throws YRException {
    String function = urn == null || urn.isEmpty() ? configured(config) : urn;
    if (function == null || function.isEmpty()) {
      // The node refuses this one, so the error is the call's result as for any unknown function.
      boolean disabled = (language.equals("cpp") || language.equals("go")) && !config.hasCodePath();
      return disabled
          ? "sn:cn:yrk:default:function:0-unset-" + language + "FunctionURN:$latest"
          : "";
    }
    SdkUtils.reformatFunctionUrn(function);
    return function.endsWith(":0-defaultservice-" + language + ":$latest") ? "" : function;
  }

  private String configured(ConfigManager config) {
    switch (language) {
      case "java":
        return config.getFunctionURN();
      case "cpp":
        return config.getCppFunctionURN();
      case "go":
        return config.getGoFunctionURN();
      default:
        return "";
    }
  }

  private boolean isJava() {
    return language.equals("java");
  }

  @RequiredArgsConstructor
  private static final class Definition {
    final Session session;
    final InvokeOptions options;
    final int target;
  }
}
