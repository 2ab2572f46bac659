package org.yuanrong.runtime;

import java.io.IOException;
import java.io.Serializable;
import java.lang.reflect.Modifier;
import java.lang.reflect.Type;
import java.nio.ByteBuffer;
import java.util.ArrayList;
import java.util.Collection;
import java.util.Collections;
import java.util.HashSet;
import java.util.List;
import java.util.Map;
import java.util.Set;
import lombok.AccessLevel;
import lombok.RequiredArgsConstructor;
import org.yuanrong.errorcode.ErrorCode;
import org.yuanrong.errorcode.ModuleCode;
import org.yuanrong.exception.YRException;
import org.yuanrong.jni.Core;
import org.yuanrong.jni.EditionRules;
import org.yuanrong.runtime.client.ObjectRef;
import org.yuanrong.runtime.util.Constants;
import org.yuanrong.serialization.Decoder;
import org.yuanrong.serialization.Encoder;
import org.yuanrong.storage.WaitResult;

/** Put, get and wait of one session, as {@code YR} documents them. Not for programs. */
@RequiredArgsConstructor(access = AccessLevel.PACKAGE)
public final class ObjectStore {
  private final Session session;

  public ObjectRef put(Object value) throws YRException {
    if (value instanceof ObjectRef) {
      throw new IllegalArgumentException(
          "cannot put an ObjectRef; pass it as it is, or put a List that has it");
    }
    if (value == null && !session.engine().editionHas(EditionRules.EXACT_VALUES)) {
      Core.editionNotice(session.handle(), EditionRules.EXACT_VALUES, "`put` refuses null values");
      throw Errors.invalid("cannot put null");
    }
    if (!(value instanceof ByteBuffer)) {
      return store(value);
    }
    ByteBuffer whole = ((ByteBuffer) value).duplicate();
    if (whole.isDirect()) {
      whole.rewind();
    } else {
      whole.clear();
    }
    ObjectRef ref = store(whole);
    ref.setByteBuffer(!whole.isDirect());
    return ref;
  }

  /** Cancels the call with this result, and the calls that it made. */
  public void cancel(ObjectRef result) throws YRException {
    session.engine().cancel(ObjectRef.idsOf(Collections.singletonList(result), session));
  }

  /** Makes an object of anything that a function could return. */
  public ObjectRef store(Object value) throws YRException {
    byte[] id = new byte[Core.ID_SIZE];
    try (Encoder encoder = Encoder.open(session)) {
      Cleaner.weigh(encoder.value(value).weight());
      session.engine().put(encoder, id);
    }
    Class<?> type = value == null ? Object.class : readableAs(value);
    return ObjectRef.adopt(session, id, type, type);
  }

  public Object get(ObjectRef ref, int timeoutSec) throws YRException {
    if (ref == null) {
      throw Errors.invalid("ObjectRef cannot be null");
    }
    return read(ref, Session.millis(timeoutSec, "get"), timeoutSec);
  }

  /** Waits as long as the edition says: without a limit, or for the timeout of the old default. */
  public Object getByEdition(ObjectRef ref, int oldTimeoutSec) throws YRException {
    String rule = EditionRules.GET_WITHOUT_TIMEOUT;
    if (session.engine().editionHas(rule)) {
      return get(ref, Constants.NO_TIMEOUT);
    }
    try {
      return get(ref, oldTimeoutSec);
    } catch (YRException e) {
      if (ErrorCode.ERR_GET_OPERATION_FAILED.equals(e.getErrorCode()) && isPending(ref)) {
        Core.editionNotice(
            session.handle(),
            rule,
            "`get` has stopped waiting after " + oldTimeoutSec + " seconds");
      }
      throw e;
    }
  }

  private boolean isPending(ObjectRef ref) throws YRException {
    return session.engine().await(ref.idIn(session), 1, 0, 0)[0] == Core.PENDING;
  }

  public List<Object> get(List<? extends ObjectRef> refs, int timeoutSec, boolean allowPartial)
      throws YRException {
    long timeout = Session.millis(timeoutSec, "get");
    if (refs == null) {
      throw Errors.invalid("the list of ObjectRef cannot be null");
    }
    List<ObjectRef> all = new ArrayList<>(refs);
    List<Object> values = new ArrayList<>(all.size());
    if (all.isEmpty()) {
      return values;
    }
    int flags = allowPartial ? Core.FETCH : Core.FETCH | Core.UNTIL_FAILURE;
    byte[] states =
        session.engine().await(ObjectRef.idsOf(all, session), all.size(), flags, timeout);
    if (!allowPartial || indexOf(states, Core.READY) < 0) {
      throwFailure(all, states);
      int late = indexOf(states, Core.PENDING);
      if (late >= 0) {
        throw timedOut(all.get(late), timeoutSec);
      }
    }
    for (int i = 0; i < states.length; i++) {
      values.add(states[i] == Core.READY ? read(all.get(i), timeout, timeoutSec) : null);
    }
    return values;
  }

  public WaitResult await(List<? extends ObjectRef> refs, int waitNum, int timeoutSec)
      throws YRException {
    long timeout = Session.millis(timeoutSec, "wait");
    if (refs == null || refs.isEmpty()) {
      throw Errors.invalid("wait needs at least one ObjectRef");
    }
    if (waitNum < 1 || waitNum > refs.size()) {
      throw Errors.invalid("waitNum is " + waitNum + ", and must be from 1 to " + refs.size());
    }
    if (new HashSet<>(refs).size() < refs.size()) {
      throw Errors.invalid("wait was given a duplicate ObjectRef");
    }
    List<ObjectRef> all = new ArrayList<>(refs);
    byte[] states =
        session.engine().await(ObjectRef.idsOf(all, session), waitNum, Core.UNTIL_FAILURE, timeout);
    throwFailure(all, states);
    WaitResult result = new WaitResult(new ArrayList<>(), new ArrayList<>());
    for (int i = 0; i < states.length; i++) {
      (states[i] == Core.READY ? result.getReady() : result.getUnready()).add(all.get(i));
    }
    return result;
  }

  // hot
  private Object read(ObjectRef ref, long timeout, int timeoutSec) throws YRException {
    Type type = ref.valueType();
    byte[] id = ref.idIn(session);
    try (Decoder decoder = Decoder.open(type, !ref.isByteBuffer())) {
      session.engine().get(id, timeout, decoder);
      return decoder.read(type);
    } catch (IOException e) {
      throw new YRException(
          ErrorCode.ERR_GET_OPERATION_FAILED,
          ModuleCode.RUNTIME,
          "cannot read " + ref + ": " + e.getMessage(),
          e);
    } catch (YRException e) {
      throw e.getErrorCode() == ErrorCode.ERR_GET_OPERATION_FAILED
          ? timedOut(ref, timeoutSec)
          : ofGet(e);
    } finally {
      ref.isReleased(); // this volatile read keeps the object, and the objects inside it,
      // reachable until here
    }
  }

  private void throwFailure(List<ObjectRef> refs, byte[] states) throws YRException {
    int failed = indexOf(states, Core.FAILED);
    if (failed >= 0) {
      read(refs.get(failed), 0, 0);
    }
  }

  private static YRException timedOut(ObjectRef ref, int timeoutSec) {
    return ofGet(
        Errors.of(
            ErrorCode.ERR_GET_OPERATION_FAILED,
            "Get object timeout: "
                + ref
                + " is not ready after "
                + timeoutSec
                + " s; `yr why "
                + ref.getObjId()
                + "` says what it waits for"));
  }

  private static YRException ofGet(YRException e) {
    ErrorCode code = e.getErrorCode();
    if (code == ErrorCode.ERR_USER_FUNCTION_EXCEPTION) {
      return e;
    }
    if (code == ErrorCode.ERR_DESERIALIZATION_FAILED) {
      code = ErrorCode.ERR_GET_OPERATION_FAILED;
    }
    return new YRException(
        code,
        e.getModuleCode(),
        "get finished, return code is " + code + ", msg: " + e.getErrorMessage(),
        e.getCause());
  }

  /** Hidden classes, such as that of {@code Arrays.asList}, cannot be made again. */
  private static Class<?> readableAs(Object value) {
    if (value.getClass().isSynthetic()) { // a lambda
      return Serializable.class;
    }
    if (!Modifier.isPublic(value.getClass().getModifiers())) {
      for (Class<?> type :
          new Class<?>[] {ByteBuffer.class, Set.class, Collection.class, Map.class}) {
        if (type.isInstance(value)) {
          return type;
        }
      }
    }
    return value instanceof Enum ? ((Enum<?>) value).getDeclaringClass() : value.getClass();
  }

  private static int indexOf(byte[] states, byte state) {
    for (int i = 0; i < states.length; i++) {
      if (states[i] == state) {
        return i;
      }
    }
    return -1;
  }
}
