package org.yuanrong.runtime.client;

import java.io.IOException;
import java.util.ArrayList;
import java.util.Arrays;
import java.util.Collections;
import java.util.List;
import java.util.concurrent.Callable;
import java.util.concurrent.ExecutorService;
import java.util.concurrent.Executors;
import java.util.concurrent.Future;
import java.util.function.Predicate;
import org.yuanrong.ExistenceOpt;
import org.yuanrong.GetParams;
import org.yuanrong.MSetParam;
import org.yuanrong.SetParam;
import org.yuanrong.errorcode.ErrorCode;
import org.yuanrong.errorcode.ModuleCode;
import org.yuanrong.exception.YRException;
import org.yuanrong.runtime.Errors;
import org.yuanrong.runtime.KeyStore;
import org.yuanrong.runtime.Session;
import org.yuanrong.runtime.config.RuntimeContext;
import org.yuanrong.serialization.TypedKeys;

/**
 * Keys and their values, shared by all programs of a tenant and outliving them. Safe for concurrent
 * use.
 *
 * <pre>{@code
 * YR.kv().write("limits", limits, ExistenceOpt.NONE);
 * Limits same = (Limits) YR.kv().read("limits", 10, Limits.class);
 * }</pre>
 *
 * <p>{@code set} and {@code get} move bytes, {@code write} and {@code read} objects as MessagePack.
 * From edition 0.6 on, Java reads an object with its classes, and its fields by their names. A key
 * has 1 to 1024 letters, digits and {@code ~.-/_!@#%^&*()+=:;} and a value at least one byte, else
 * the error is 1001. Reads wait for keys that do not exist yet: 5 seconds unless told otherwise,
 * and with -1 for ever. Then the error is 4005.
 */
public class KVManager {
  private static final KVManager SINGLETON = new KVManager();
  private static final SetParam DEFAULTS = new SetParam();
  private static final int DEFAULT_TIMEOUT_SEC = 5;

  /** One thread, so that calls in the background keep their order. */
  private static final class Background {
    static final ExecutorService EXECUTOR =
        Executors.newSingleThreadExecutor(
            work -> {
              Thread thread = new Thread(work, "yr-kv");
              thread.setDaemon(true);
              return thread;
            });
  }

  public static KVManager getSingleton() {
    return SINGLETON;
  }

  /** Sets a key. With NX an existing key is error 4206. */
  public void set(String key, byte[] value, SetParam setParam) throws YRException {
    KeyStore.set(key, value, setParam);
  }

  public void set(String key, byte[] value, ExistenceOpt existence) throws YRException {
    set(key, value, SetParam.builder().existence(existence).build());
  }

  /** Sets a key to the first {@code length} bytes of a value, padded with zeros. */
  public void set(String key, byte[] value, Integer length, SetParam setParam) throws YRException {
    set(key, resized(key, value, length), setParam);
  }

  public void set(String key, byte[] value, Integer length, ExistenceOpt existence)
      throws YRException {
    set(key, resized(key, value, length), existence);
  }

  /** Sets a key, and returns whether that succeeded. */
  public boolean set(String key, byte[] value) {
    try {
      set(key, value, DEFAULTS);
      return true;
    } catch (YRException e) {
      return false;
    }
  }

  /** Sets a key in the background. The value must not change until the future is done. */
  public Future<Boolean> set(String key, byte[] value, KVCallback callback) {
    return inBackground(() -> set(key, value), done -> done, callback);
  }

  public void write(String key, Object value, ExistenceOpt existence) throws YRException {
    set(key, pack(value), existence);
  }

  public void write(String key, Object value, SetParam setParam) throws YRException {
    set(key, pack(value), setParam);
  }

  /**
   * @deprecated use {@link #write(String, Object, ExistenceOpt)}
   */
  @Deprecated
  public void Write(String key, Object value, ExistenceOpt existence) throws YRException {
    write(key, value, existence);
  }

  /**
   * @deprecated use {@link #write(String, Object, SetParam)}
   */
  @Deprecated
  public void Write(String key, Object value, SetParam setParam) throws YRException {
    write(key, value, setParam);
  }

  /** Sets new keys. If one fails, the others are deleted again before this throws. */
  public void mSetTx(List<String> keys, List<byte[]> values, MSetParam param) throws YRException {
    KeyStore.setAll(keys, values, param);
  }

  public void mSetTx(List<String> keys, List<byte[]> values, List<Integer> lengths, MSetParam param)
      throws YRException {
    KeyStore.checkPairs(keys, values, "values");
    KeyStore.checkPairs(keys, lengths, "lengths");
    List<byte[]> parts = new ArrayList<>();
    for (int i = 0; i < keys.size(); i++) {
      parts.add(resized(keys.get(i), values.get(i), lengths.get(i)));
    }
    mSetTx(keys, parts, param);
  }

  /** As {@code mSetTx}, with objects. */
  public void mWriteTx(List<String> keys, List<Object> values, MSetParam param) throws YRException {
    KeyStore.checkPairs(keys, values, "values");
    List<byte[]> packed = new ArrayList<>();
    for (Object value : values) {
      packed.add(pack(value));
    }
    mSetTx(keys, packed, param);
  }

  public byte[] get(String key) throws YRException {
    return get(key, DEFAULT_TIMEOUT_SEC);
  }

  public byte[] get(String key, int timeoutSec) throws YRException {
    return KeyStore.get(key, Session.millis(timeoutSec, "get"));
  }

  public List<byte[]> get(List<String> keys) throws YRException {
    return get(keys, false);
  }

  public List<byte[]> get(List<String> keys, boolean allowPartial) throws YRException {
    return get(keys, DEFAULT_TIMEOUT_SEC, allowPartial);
  }

  /**
   * Returns values in the order of the keys. With {@code allowPartial} a missing key gives null,
   * unless all are missing.
   */
  public List<byte[]> get(List<String> keys, int timeoutSec, boolean allowPartial)
      throws YRException {
    return KeyStore.getAll(keys, Session.millis(timeoutSec, "get"), allowPartial);
  }

  public List<byte[]> getWithParam(List<String> keys, GetParams params) throws YRException {
    return getWithParam(keys, params, DEFAULT_TIMEOUT_SEC);
  }

  /** Returns a part of each value. A missing key gives null, unless all are missing. */
  public List<byte[]> getWithParam(List<String> keys, GetParams params, int timeoutSec)
      throws YRException {
    return KeyStore.getParts(keys, params, Session.millis(timeoutSec, "get"));
  }

  /** Returns an object that was written. One of another type is error 4003. */
  public Object read(String key, int timeoutSec, Class<?> type) throws YRException {
    return unpack(key, get(key, timeoutSec), type);
  }

  public List<Object> read(
      List<String> keys, int timeoutSec, List<Class<?>> types, boolean allowPartial)
      throws YRException {
    KeyStore.checkPairs(keys, types, "types");
    List<Object> objects = new ArrayList<>();
    for (byte[] value : get(keys, timeoutSec, allowPartial)) {
      int i = objects.size();
      objects.add(value == null ? null : unpack(keys.get(i), value, types.get(i)));
    }
    return objects;
  }

  /**
   * @deprecated use {@link #read(String, int, Class)}
   */
  @Deprecated
  public Object Read(String key, int timeoutSec, Class<?> type) throws YRException {
    return read(key, timeoutSec, type);
  }

  /**
   * @deprecated use {@link #read(List, int, List, boolean)}
   */
  @Deprecated
  public List<Object> Read(
      List<String> keys, int timeoutSec, List<Class<?>> types, boolean allowPartial)
      throws YRException {
    return read(keys, timeoutSec, types, allowPartial);
  }

  /** Deletes a key. A missing key is not an error. */
  public void del(String key) throws YRException {
    KeyStore.delete(key);
  }

  /** Deletes keys, and returns those that could not be deleted. */
  public List<String> del(List<String> keys) throws YRException {
    return KeyStore.deleteAll(keys);
  }

  /**
   * Deletes a key in the background. The future gives the key if that failed, else the empty text.
   */
  public Future<String> del(String key, KVCallback callback) {
    return inBackground(
        () -> {
          try {
            del(key);
            return "";
          } catch (YRException e) {
            return key;
          }
        },
        ""::equals,
        callback);
  }

  /** Deletes keys in the background. The future gives those that could not be deleted. */
  public Future<List<String>> del(List<String> keys, KVCallback callback) throws YRException {
    Session.current();
    List<String> copy = keys == null ? Collections.emptyList() : new ArrayList<>(keys);
    return inBackground(() -> del(copy), List::isEmpty, callback);
  }

  private static <T> Future<T> inBackground(
      Callable<T> call, Predicate<T> succeeded, KVCallback callback) {
    String context = RuntimeContext.RUNTIME_CONTEXT.get();
    return Background.EXECUTOR.submit(
        () -> {
          RuntimeContext.RUNTIME_CONTEXT.set(context);
          T result = call.call();
          if (callback != null && succeeded.test(result)) {
            callback.onComplete();
          }
          return result;
        });
  }

  private static byte[] resized(String key, byte[] value, Integer length) throws YRException {
    if (length == null) {
      throw Errors.invalid("Cannot set a value of null length to key: " + key);
    }
    return value == null || length == value.length ? value : Arrays.copyOfRange(value, 0, length);
  }

  private static byte[] pack(Object value) throws YRException {
    try {
      return TypedKeys.pack(value, Session.current());
    } catch (IOException e) {
      throw new YRException(ErrorCode.ERR_PARAM_INVALID, ModuleCode.RUNTIME, e);
    }
  }

  private static Object unpack(String key, byte[] value, Class<?> type) throws YRException {
    try {
      return TypedKeys.unpack(value, type, Session.current());
    } catch (IOException e) {
      throw new YRException(
          ErrorCode.ERR_DESERIALIZATION_FAILED,
          ModuleCode.RUNTIME,
          "the value of key " + key + " is no " + type.getName() + ": " + e.getMessage(),
          e);
    }
  }
}
