package org.yuanrong.runtime;

import java.util.ArrayList;
import java.util.Arrays;
import java.util.Collections;
import java.util.List;
import org.yuanrong.CacheType;
import org.yuanrong.ExistenceOpt;
import org.yuanrong.GetParam;
import org.yuanrong.GetParams;
import org.yuanrong.MSetParam;
import org.yuanrong.SetParam;
import org.yuanrong.WriteMode;
import org.yuanrong.errorcode.ErrorCode;
import org.yuanrong.errorcode.ModuleCode;
import org.yuanrong.exception.YRException;
import org.yuanrong.jni.Batch;
import org.yuanrong.jni.Keys;

/**
 * The rules of {@code YR.kv()} for arguments and missing keys, on this thread's session. Not for
 * programs.
 */
public final class KeyStore {
  private static final int MISSING_KEYS_NAMED = 10;
  private static final int SECOND_HOLDER = 0x80; // YR_SECOND_HOLDER, a flag of the write mode

  private KeyStore() {}

  public static void set(String key, byte[] value, SetParam param) throws YRException {
    checkValue(key, value);
    if (param == null) {
      throw Errors.invalid("the SetParam cannot be null");
    }
    checkOptions(param.getTtlSecond(), param.getWriteMode());
    Keys.set(
        session(),
        key,
        value,
        param.getTtlSecond(),
        param.getWriteMode().number() | (param.isSecondHolder() ? SECOND_HOLDER : 0),
        param.getCacheType() == CacheType.DISK,
        param.getExistence() == ExistenceOpt.NX);
  }

  public static void setAll(List<String> keys, List<byte[]> values, MSetParam param)
      throws YRException {
    checkPairs(keys, values, "values");
    if (param == null || param.getExistence() != ExistenceOpt.NX) {
      throw Errors.invalid("ExistenceOpt should be NX.");
    }
    checkOptions(param.getTtlSecond(), param.getWriteMode());
    for (int i = 0; i < keys.size(); i++) {
      checkValue(keys.get(i), values.get(i));
    }
    Keys.setAll(
        session(),
        notEmpty(keys).toArray(new String[0]),
        values.toArray(new byte[0][]),
        param.getTtlSecond(),
        param.getWriteMode().number() | (param.isSecondHolder() ? SECOND_HOLDER : 0),
        param.getCacheType() == CacheType.DISK);
  }

  public static byte[] get(String key, long waitMs) throws YRException {
    long session = session();
    byte[] value = Waits.call(() -> Keys.get(session, key, waitMs));
    if (value == null) {
      throw timeout(Collections.singletonList(key), 1, waitMs);
    }
    return value;
  }

  public static List<byte[]> getAll(List<String> keys, long waitMs, boolean allowPartial)
      throws YRException {
    return read(keys, null, waitMs, allowPartial);
  }

  public static List<byte[]> getParts(List<String> keys, GetParams params, long waitMs)
      throws YRException {
    checkPairs(keys, params == null ? null : params.getGetParams(), "GetParams");
    long[] ranges = new long[2 * keys.size()];
    int next = 0;
    for (GetParam part : params.getGetParams()) {
      if (part == null || part.getOffset() < 0 || part.getSize() < 0) {
        throw Errors.invalid("a part has an offset and a size of at least 0, not " + part);
      }
      ranges[next++] = part.getOffset();
      ranges[next++] = part.getSize();
    }
    return read(keys, ranges, waitMs, true);
  }

  public static void delete(String key) throws YRException {
    Keys.delete(session(), key);
  }

  public static List<String> deleteAll(List<String> keys) throws YRException {
    if (keys == null) {
      throw Errors.invalid("the list of keys cannot be null");
    }
    return new ArrayList<>(Arrays.asList(Keys.deleteAll(session(), keys.toArray(new String[0]))));
  }

  /** Throws 1001 unless both lists are there and equally long. */
  public static void checkPairs(List<String> keys, List<?> others, String name) throws YRException {
    if (keys == null || others == null || keys.size() != others.size()) {
      throw Errors.invalid("the size of " + name + " is not equal to the size of keys");
    }
  }

  private static List<byte[]> read(
      List<String> keys, long[] ranges, long waitMs, boolean allowPartial) throws YRException {
    Batch batch = new Batch(notEmpty(keys));
    long session = session();
    Waits.run(() -> Keys.getAll(session, batch, ranges, waitMs));
    List<byte[]> values = new ArrayList<>(keys.size());
    List<String> missing = new ArrayList<>();
    for (String key : keys) {
      byte[] value = (byte[]) batch.value(values.size());
      values.add(value);
      if (value == null) {
        missing.add(key);
      }
    }
    if (allowPartial ? missing.size() == keys.size() : !missing.isEmpty()) {
      throw timeout(missing, keys.size(), waitMs);
    }
    return values;
  }

  private static YRException timeout(List<String> missing, int requested, long waitMs) {
    String named =
        String.join(" ", missing.subList(0, Math.min(missing.size(), MISSING_KEYS_NAMED)));
    return new YRException(
        ErrorCode.ERR_GET_OPERATION_FAILED,
        ModuleCode.DATASYSTEM,
        String.format(
            "Get timeout %sms from datasystem, %s failed: (%s). Failed objects: [ %s ]",
            waitMs, missing.size() == requested ? "all" : "partial", missing.size(), named));
  }

  private static void checkValue(String key, byte[] value) throws YRException {
    if (value == null) {
      throw Errors.invalid("Cannot set a null value to key: " + key);
    }
  }

  private static void checkOptions(int ttlSecond, WriteMode writeMode) throws YRException {
    if (ttlSecond < 0) {
      throw Errors.invalid("ttlSecond is at least 0, not " + ttlSecond);
    }
    if (writeMode == null) {
      throw Errors.invalid("the writeMode cannot be null");
    }
  }

  private static List<String> notEmpty(List<String> keys) throws YRException {
    if (keys == null || keys.isEmpty()) {
      throw Errors.invalid("KV does not accept empty key list");
    }
    return keys;
  }

  private static long session() throws YRException {
    return Session.current().handleFor("keys");
  }
}
