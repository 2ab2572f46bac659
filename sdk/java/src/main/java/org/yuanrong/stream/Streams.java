package org.yuanrong.stream;

import java.util.Arrays;
import java.util.Collections;
import java.util.List;
import java.util.Map;
import java.util.function.Supplier;
import org.yuanrong.datasystem.DataSystemException;
import org.yuanrong.datasystem.stream.StreamStorage;
import org.yuanrong.errorcode.ErrorCode;
import org.yuanrong.errorcode.ModuleCode;
import org.yuanrong.exception.YRException;
import org.yuanrong.jni.DataSystem;
import org.yuanrong.jni.Endpoints;
import org.yuanrong.jni.NativeObject;
import org.yuanrong.runtime.Errors;
import org.yuanrong.runtime.Session;
import org.yuanrong.runtime.Waits;

/** The streams of this thread's session. Programs use the methods of {@code YR}. */
public final class Streams {
  private static final List<String> MODES = Arrays.asList("MPMC", "MPSC", "SPSC");

  private Streams() {}

  public static Producer createProducer(String stream, ProducerConfig config) throws YRException {
    long session = Session.current().handleFor("streams");
    if (config == null
        || config.getMaxStreamSize() < 0
        || config.getRetainForNumConsumers() < 0
        || config.getReserveSize() < 0) {
      throw Errors.invalid(
          "maxStreamSize, retainForNumConsumers and reserveSize are at least 0: " + config);
    }
    Map<String, String> more =
        config.getExtendConfig() == null ? Collections.emptyMap() : config.getExtendConfig();
    int mode = MODES.indexOf(more.getOrDefault("STREAM_MODE", "MPMC"));
    if (mode < 0) {
      throw Errors.invalid("STREAM_MODE is one of " + MODES + ", not " + more.get("STREAM_MODE"));
    }
    long producer =
        call(
            () ->
                Endpoints.openProducer(
                    session,
                    stream,
                    config.getPageSizeByte(),
                    config.getMaxStreamSize(),
                    config.getReserveSize(),
                    config.getRetainForNumConsumers(),
                    mode,
                    config.isAutoCleanup(),
                    config.isEncryptStream(),
                    storageOf(more).ordinal()));
    return new ProducerImpl(producer);
  }

  private static StreamStorage storageOf(Map<String, String> options) {
    if ("true".equals(options.get("replicated"))) {
      return StreamStorage.REPLICATED;
    }
    return "true".equals(options.get("durable")) ? StreamStorage.DURABLE : StreamStorage.MEMORY;
  }

  public static Consumer subscribe(String stream, SubscriptionConfig config, boolean autoAck)
      throws YRException {
    long session = Session.current().handleFor("streams");
    if (config == null || config.getSubscriptionType() != SubscriptionType.STREAM) {
      throw Errors.invalid("only the subscription type STREAM is supported: " + config);
    }
    int persistence = persistenceOf(config.getExtendConfig());
    String name = config.getSubscriptionName();
    return new ConsumerImpl(
        call(() -> Endpoints.openConsumer(session, stream, name, autoAck, persistence)));
  }

  private static int persistenceOf(Map<String, String> options) {
    String persistent = options == null ? null : options.get("persistent");
    if (persistent == null) {
      return DataSystem.BY_EDITION;
    }
    return "true".equals(persistent) ? DataSystem.PERSISTENT : DataSystem.TRANSIENT;
  }

  public static void delete(String stream) throws YRException {
    long session = Session.current().handleFor("streams");
    run(() -> Endpoints.delete(session, stream));
  }

  public static void deleteSubscription(String stream, String subscription) throws YRException {
    long session = Session.current().handleFor("streams");
    run(() -> Endpoints.deleteSubscription(session, stream, subscription));
  }

  /** Returns on how many nodes a stream has producers. */
  public static long producers(String stream) throws YRException {
    long session = Session.current().handleFor("streams");
    return call(() -> Endpoints.count(session, stream, true));
  }

  public static long consumers(String stream) throws YRException {
    long session = Session.current().handleFor("streams");
    return call(() -> Endpoints.count(session, stream, false));
  }

  static void checkOpen(NativeObject endpoint, String text) throws YRException {
    if (endpoint.isReleased()) {
      throw Errors.of(ErrorCode.ERR_INNER_SYSTEM_ERROR, text);
    }
  }

  static <T> T call(Supplier<T> call) throws YRException {
    try {
      return Waits.call(call::get);
    } catch (DataSystemException e) {
      throw error(e);
    }
  }

  static void run(Runnable call) throws YRException {
    try {
      Waits.run(call::run);
    } catch (DataSystemException e) {
      throw error(e);
    }
  }

  static YRException error(DataSystemException e) {
    return new YRException(
        ErrorCode.of(codeOf(e.getErrorCode())), ModuleCode.DATASYSTEM, e.getMessage(), e);
  }

  private static int codeOf(int status) {
    switch (status) {
      case 2: // invalid
        return 1001;
      case 6: // out of memory
        return 4202;
      case 7: // the disk failed
        return 4203;
      case 11: // interrupted
        return 9008;
      case 13: // the disk is full
        return 4204;
      case 1001: // timeout
      case 1002: // no connection
        return 3002;
      case 3009: // closed
        return 4298;
      default:
        return 4299;
    }
  }
}
