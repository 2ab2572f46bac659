package org.yuanrong.datasystem.kv;

import java.nio.ByteBuffer;
import java.time.Duration;
import java.util.ArrayList;
import java.util.Arrays;
import java.util.List;
import java.util.Optional;
import org.yuanrong.datasystem.ConnectOptions;
import org.yuanrong.datasystem.DataSystemException;
import org.yuanrong.jni.Batch;
import org.yuanrong.jni.DataSystem;
import org.yuanrong.jni.EditionRules;
import org.yuanrong.jni.NativeObject;
import org.yuanrong.jni.Views;

/**
 * Keys and their values in the shared memory of a cluster. Safe for concurrent use; outlives a
 * restart of the daemon.
 *
 * <p>A key has 1 to 1024 letters, digits and {@code .-_!@#%^*()+=:;} and a value at least one byte.
 * A call takes up to 10 000 keys, and throws {@code DataSystemException} if it fails for all of
 * them.
 *
 * <p>Without a write mode, an existing key keeps its own. From edition 0.5 on, increments and
 * conditional writes then create durable keys, and are repeated until the request's timeout if they
 * get no response. After the status 1001 or 1002 the change was applied once or not at all: see
 * {@link PendingIncrementException} and {@link PendingWriteException}. After any other status
 * nothing was changed.
 */
public class KVClient implements AutoCloseable {
  private static final SetParam DEFAULTS = new SetParam();

  private final NativeObject client;
  final boolean refusesReusedLocks;

  /** Connects to {@code DATASYSTEM_HOST} and {@code DATASYSTEM_PORT}. */
  public KVClient() {
    this(new ConnectOptions());
  }

  /** Connects. */
  public KVClient(ConnectOptions options) {
    client = DataSystem.connect(DataSystem.KV, options, false);
    refusesReusedLocks = DataSystem.editionHas(options, EditionRules.JAVA_LOCK_REUSE);
  }

  public void set(String key, ByteBuffer value) {
    set(key, value, DEFAULTS);
  }

  /** Sets a key to the bytes from 0 to the limit, whatever the position. */
  public void set(String key, ByteBuffer value, SetParam param) {
    int writeMode = writeMode(param);
    Views.retryAfterGc(
        () -> {
          DataSystem.set(
              client, key, Views.source(value), value.limit(), writeMode, param.getTtlSecond());
          return null;
        });
  }

  public ByteBuffer get(String key) {
    return get(key, 0);
  }

  /**
   * Returns a value, waiting up to {@code timeoutMs} for the key. Below 64 KiB it is a copy on the
   * heap. Else it is read-only, on shared memory, and shows the same bytes as long as it is
   * reachable.
   */
  public ByteBuffer get(String key, int timeoutMs) {
    return Views.wrap(DataSystem.get(client, key, timeoutMs));
  }

  public List<ByteBuffer> get(List<String> keys) {
    return get(keys, 0);
  }

  /** Returns values in the order of the keys, with null for a missing key. */
  public List<ByteBuffer> get(List<String> keys, int timeoutMs) {
    Batch batch = new Batch(DataSystem.given(keys, "the list of keys"));
    DataSystem.getAll(client, batch, timeoutMs);
    List<ByteBuffer> values = new ArrayList<>(keys.size());
    for (int i = 0; i < keys.size(); i++) {
      values.add(Views.wrap(batch.value(i)));
    }
    return values;
  }

  /** Deletes a key. A missing key is not an error. */
  public void del(String key) {
    DataSystem.delete(client, new String[] {key});
  }

  /** Deletes keys, and returns those that could not be deleted. */
  public List<String> del(List<String> keys) {
    return new ArrayList<>(Arrays.asList(DataSystem.delete(client, DataSystem.array(keys))));
  }

  public long increment(String key, long amount) {
    return increment(key, amount, DEFAULTS);
  }

  /**
   * Adds to a counter atomically, and returns the sum. The value is a decimal {@code long}, and a
   * missing key counts as 0. The time to live applies only if this call creates the key.
   *
   * @throws PendingIncrementException if the outcome is unknown
   */
  public long increment(String key, long amount, SetParam param) {
    long[] retry = {0};
    try {
      return DataSystem.increment(
          client, key, amount, writeMode(param), param.getTtlSecond(), retry);
    } catch (DataSystemException e) {
      throw retry[0] == 0 ? e : new PendingIncrementException(e, this, new NativeObject(retry[0]));
    }
  }

  /** Waits up to a minute for a lock with a time to live of 30 seconds. */
  public KeyLock lock(String key) {
    return lock(key, 30, 60_000);
  }

  /**
   * Waits for a durable lock, which is not reentrant. The status is 19 (try again) if somebody else
   * still has it at the timeout.
   *
   * @param ttlSecond how long the lock outlasts a holder that has died; at least 1
   * @param timeoutMs how long to wait for another holder; 0 tries once
   */
  public KeyLock lock(String key, int ttlSecond, long timeoutMs) {
    return new KeyLock(
        this, new NativeObject(DataSystem.lock(client, key, Math.max(ttlSecond, 0), timeoutMs)));
  }

  /** Lets all of the tenant's replicated keys that were lost until now count as missing. */
  public void acceptLoss() {
    DataSystem.acceptLoss(client);
  }

  public boolean setIfAbsent(String key, ByteBuffer value) {
    return setIfAbsent(key, value, DEFAULTS);
  }

  /** Creates a key with a value of up to 4096 bytes, and returns whether this call did. */
  public boolean setIfAbsent(String key, ByteBuffer value, SetParam param) {
    return writeIf(key, null, 0, Views.source(value), value.limit(), param);
  }

  public boolean compareAndSet(String key, ByteBuffer expected, ByteBuffer value) {
    return compareAndSet(key, expected, value, DEFAULTS);
  }

  /**
   * Writes a value only if the key has the expected one, and returns whether it had. Each is the
   * bytes from 0 to the limit, and at most 4096.
   */
  public boolean compareAndSet(String key, ByteBuffer expected, ByteBuffer value, SetParam param) {
    return writeIf(
        key, Views.source(expected), expected.limit(), Views.source(value), value.limit(), param);
  }

  /** Deletes a key only if it has the expected value, and returns whether it had. */
  public boolean compareAndDelete(String key, ByteBuffer expected) {
    return writeIf(key, Views.source(expected), expected.limit(), null, 0, DEFAULTS);
  }

  private boolean writeIf(
      String key, Object expected, int expectedSize, Object value, int size, SetParam param) {
    long[] retry = {0};
    int mode = writeMode(param);
    try {
      return DataSystem.compareAndSet(
          client, key, expected, expectedSize, value, size, mode, param.getTtlSecond(), retry);
    } catch (DataSystemException e) {
      throw retry[0] == 0 ? e : new PendingWriteException(e, this, new NativeObject(retry[0]));
    }
  }

  /**
   * Returns the time until a key expires, or nothing if it never does. A missing key is an error.
   */
  public Optional<Duration> timeToLive(String key) {
    long milliseconds = DataSystem.timeToLive(client, key);
    return milliseconds == 0 ? Optional.empty() : Optional.of(Duration.ofMillis(milliseconds));
  }

  /** Returns the tenant's keys that begin with a prefix, sorted. */
  public List<String> listKeys(String prefix) {
    return new ArrayList<>(
        Arrays.asList(DataSystem.listKeys(client, DataSystem.given(prefix, "the prefix"))));
  }

  private static int writeMode(SetParam param) {
    return DataSystem.given(param, "SetParam").nativeWriteMode();
  }

  /** Returns a random UUID. */
  public String generateKey() {
    return DataSystem.generateKey(client);
  }

  @Override
  public void close() {
    client.release(() -> DataSystem.shutDown(DataSystem.KV, client));
  }
}
