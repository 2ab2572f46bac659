package org.yuanrong.jni;

import java.nio.ByteBuffer;
import java.util.List;
import org.yuanrong.datasystem.ConnectOptions;
import org.yuanrong.datasystem.DataSystemException;
import org.yuanrong.exception.YRException;
import org.yuanrong.runtime.Session;
import org.yuanrong.runtime.Warnings;

/**
 * The data system's C++ clients. Not for programs.
 *
 * <p>Methods throw {@link DataSystemException}. A {@code long} result is the number for a {@link
 * NativeObject}, and bytes travel as {@link Views} says.
 */
public final class DataSystem {
  /** Kinds of clients. */
  public static final int KV = 0, OBJECT = 1, STREAM = 2;

  /** Whether a subscription outlives its consumer. */
  public static final int BY_EDITION = 0, PERSISTENT = 1, TRANSIENT = 2;

  /** Status codes. */
  public static final int INVALID = 2, OUT_OF_MEMORY = 6, ALREADY_CLOSED = 3009;

  static {
    LoadUtil.loadLibrary();
  }

  private DataSystem() {}

  public static DataSystemException invalid(String text) {
    return new DataSystemException(INVALID, "code: [Invalid parameter], msg: [" + text + "]");
  }

  /** Returns an argument, unless it is null. */
  public static <T> T given(T argument, String name) {
    if (argument == null) {
      throw invalid(name + " is null");
    }
    return argument;
  }

  public static String[] array(List<String> keys) {
    return given(keys, "the list of keys").toArray(new String[0]);
  }

  /** Returns a connected client. */
  public static NativeObject connect(int kind, ConnectOptions options, boolean reportWorkerLost) {
    if (given(options, "ConnectOptions").getPort() == 0
        && System.getenv("DATASYSTEM_PORT") == null) {
      throw invalid(
          "no address: give a host and a port, or set DATASYSTEM_HOST and DATASYSTEM_PORT");
    }
    Warnings.check(options);
    return new NativeObject(
        open(
            kind,
            options.getHost(),
            options.getPort(),
            options.getConnectTimeout(),
            options.getRequestTimeout(),
            options.getToken(),
            options.getAccessKey() == null ? "" : options.getAccessKey(),
            options.getSecretKey(),
            options.getTenantId(),
            reportWorkerLost,
            options.isEnableCrossNodeConnection(),
            editionOf(options)));
  }

  /** Returns whether the edition of a client with these options has a rule. */
  public static boolean editionHas(ConnectOptions options, String rule) {
    try {
      return Local.editionHas(editionOf(options), rule);
    } catch (YRException e) {
      throw new IllegalArgumentException(e.getMessage(), e);
    }
  }

  private static String editionOf(ConnectOptions options) {
    String edition = options.getEdition();
    Session program = Session.find();
    if ((edition == null || edition.isEmpty()) && program != null) {
      edition = program.info("edition");
    }
    return edition == null ? "" : edition;
  }

  private static native long open(
      int kind,
      String host,
      int port,
      int connectMs,
      int requestMs,
      byte[] token,
      String accessKey,
      byte[] secretKey,
      String tenant,
      boolean reportWorkerLost,
      boolean failover,
      String edition);

  static native void release(long number);

  public static native void shutDown(int kind, NativeObject client);

  public static native void updateToken(int kind, NativeObject client, byte[] token);

  public static native void updateAkSk(
      int kind, NativeObject client, String accessKey, byte[] secretKey);

  public static native void setTraceId(String traceId);

  public static native void set(
      NativeObject client, String key, Object bytes, int size, int writeMode, long ttlSecond);

  public static native Object get(NativeObject client, String key, int timeoutMs);

  public static native void getAll(NativeObject client, Batch batch, int timeoutMs);

  public static native String[] delete(NativeObject client, String[] keys);

  /**
   * Before it throws for an increment that can be repeated, it stores a native object's number in
   * {@code retry}.
   */
  public static native long increment(
      NativeObject client, String key, long amount, int writeMode, long ttlSecond, long[] retry);

  public static native long retryIncrement(NativeObject retry);

  public static native void acceptLoss(NativeObject client);

  public static native long lock(NativeObject client, String key, long ttlSecond, long timeoutMs);

  public static native long lockFence(NativeObject lock);

  public static native boolean lockHeld(NativeObject lock);

  public static native boolean awaitLockLoss(NativeObject lock);

  public static native void unlock(NativeObject lock);

  /** Null stands for a key that does not exist. {@code retry} is as for {@link #increment}. */
  public static native boolean compareAndSet(
      NativeObject client,
      String key,
      Object expected,
      int expectedSize,
      Object value,
      int size,
      int writeMode,
      long ttlSecond,
      long[] retry);

  public static native boolean retryWrite(NativeObject retry);

  public static native long timeToLive(NativeObject client, String key);

  public static native String[] listKeys(NativeObject client, String prefix);

  public static native String generateKey(NativeObject client);

  public static native long create(NativeObject client, String key, int size, int consistency);

  public static native void put(
      NativeObject client, String key, Object bytes, int size, int consistency, String[] nested);

  /** Gives 0 for a missing object. */
  public static native long[] getBuffers(NativeObject client, String[] keys, int timeoutMs);

  public static native String[] refer(NativeObject client, String[] keys, boolean increase);

  public static native int references(NativeObject client, String key);

  public static native void publish(NativeObject buffer, String[] nested, boolean seal);

  public static native void latch(NativeObject buffer, boolean write, int seconds);

  public static native void unlatch(NativeObject buffer, boolean write);

  public static native void copy(NativeObject buffer, Object bytes, int size);

  public static native ByteBuffer view(NativeObject buffer, boolean writable);

  public static native void invalidate(NativeObject buffer);

  public static native long size(NativeObject buffer);

  public static native long createProducer(
      NativeObject client,
      String stream,
      long pageSize,
      long maxSize,
      boolean cleanUp,
      long retain,
      boolean encrypt,
      long reserve,
      int storage);

  public static native long subscribe(
      NativeObject client,
      String stream,
      String subscription,
      int type,
      boolean autoAck,
      int persistence);

  public static native long countEndpoints(NativeObject client, String stream, boolean producers);

  public static native void deleteSubscription(
      NativeObject client, String stream, String subscription);

  public static native void deleteStream(NativeObject client, String stream);
}
