package org.yuanrong.runtime.client;

import java.lang.reflect.Type;
import java.nio.ByteBuffer;
import java.nio.charset.StandardCharsets;
import java.util.Arrays;
import java.util.List;
import java.util.concurrent.CompletableFuture;
import lombok.Getter;
import lombok.Setter;
import org.yuanrong.errorcode.ErrorCode;
import org.yuanrong.exception.LibRuntimeException;
import org.yuanrong.exception.YRException;
import org.yuanrong.jni.Core;
import org.yuanrong.runtime.Cleaner;
import org.yuanrong.runtime.Errors;
import org.yuanrong.runtime.Session;
import org.yuanrong.runtime.util.Constants;

/**
 * A reference to an object, which may be a result that is not there yet. The object lives until all
 * references to it are released or collected. References to the same object are equal.
 */
public class ObjectRef {
  private final byte[] id;

  /** What the value is read as; null is {@code Object}. */
  @Getter private Class<?> type;

  private Type genericType;

  /** Whether the value is read as a {@code ByteBuffer} on the heap. */
  @Getter @Setter private boolean isByteBuffer;

  @Getter @Setter private volatile boolean isReleased;
  private Hold hold; // guarded by this

  public ObjectRef(String objectID) {
    this(objectID, null);
  }

  /** Refers to an object by its ID, and keeps it alive from the first use on. */
  public ObjectRef(String objectID, Class<?> type) {
    this(String.valueOf(objectID).getBytes(StandardCharsets.UTF_8), type, type);
  }

  ObjectRef(byte[] id, Class<?> type, Type genericType) {
    this.id = id;
    this.type = type;
    this.genericType = genericType;
  }

  public String getObjId() {
    return new String(id, StandardCharsets.UTF_8);
  }

  public String getObjectID() {
    return getObjId();
  }

  public void setType(Class<?> type) {
    this.type = type;
    genericType = type;
  }

  /** Waits for the value; before edition 0.5, for up to 5 seconds. */
  public Object get() throws YRException, LibRuntimeException {
    return Session.current().objects().getByEdition(this, Constants.DEFAULT_GET_DATA_TIMEOUT_SEC);
  }

  /** Waits so many seconds for the value; -1 is no limit. */
  public Object get(int timeoutSec) throws YRException, LibRuntimeException {
    return Session.current().objects().get(this, timeoutSec);
  }

  /** Waits for the value without a limit. The type is taken if this reference has none. */
  public Object get(Class<?> type) throws YRException, LibRuntimeException {
    if (this.type == null) {
      setType(type);
    }
    return get(Constants.NO_TIMEOUT);
  }

  /** Returns another reference to the object, which reads the value as this type. */
  public <T> TypedRef<T> as(Class<T> type) throws YRException {
    return copy(Session.current(), type, type == this.type ? genericType : type);
  }

  /**
   * Returns a future of the value, or of the {@link YRException} that {@code get} would throw. It
   * needs no thread of its own. Canceling it leaves the call running; {@code YR.cancel} ends the
   * call.
   */
  public CompletableFuture<?> future() {
    return Futures.of(this);
  }

  synchronized <T> TypedRef<T> copy(Session session, Class<?> type, Type genericType)
      throws YRException {
    session.engine().retain(idIn(session));
    TypedRef<T> copy = adopt(session, id, type, genericType);
    copy.setByteBuffer(isByteBuffer && genericType == ByteBuffer.class);
    return copy;
  }

  /** Drops the reference now, without waiting for the garbage collector. */
  public synchronized void release() {
    isReleased = true;
    for (; hold != null; hold = hold.other) {
      hold.clean();
    }
  }

  @Override
  public boolean equals(Object other) {
    return other instanceof ObjectRef && Arrays.equals(id, ((ObjectRef) other).id);
  }

  @Override
  public int hashCode() {
    return Arrays.hashCode(id);
  }

  @Override
  public String toString() {
    return "ObjectRef(" + getObjId() + ")";
  }

  /** For the SDK: takes over a reference that the core has handed out. */
  public static <T> TypedRef<T> adopt(Session session, byte[] id, Class<?> type, Type genericType) {
    TypedRef<T> ref = new TypedRef<>(id, type, genericType);
    ((ObjectRef) ref).hold = new Hold(ref, session);
    return ref;
  }

  /** For the SDK: an ID and a type, which keep nothing alive. */
  public static ObjectRef uncounted(byte[] id, Type genericType) {
    return new TypedRef<>(id, null, genericType);
  }

  /** For the SDK: a reference that was found in a value. */
  public static ObjectRef received(byte[] id) {
    Session session = Session.find();
    if (session == null || id.length != Core.ID_SIZE) {
      return uncounted(id, null);
    }
    session.engine().retain(id);
    return adopt(session, id, null, null);
  }

  /** For the SDK: the IDs of {@link #idIn}, one after the other. */
  public static byte[] idsOf(List<ObjectRef> refs, Session session) throws YRException {
    ByteBuffer ids = ByteBuffer.allocate(refs.size() * Core.ID_SIZE);
    for (ObjectRef ref : refs) {
      if (ref == null) {
        throw Errors.invalid("ObjectRef cannot be null");
      }
      ids.put(ref.idIn(session));
    }
    return ids.array();
  }

  /**
   * For the SDK: the ID, which that session holds while this is reachable. It must not be changed.
   */
  public synchronized byte[] idIn(Session session) throws YRException {
    for (Hold h = hold; h != null; h = h.other) {
      if (h.session == session) {
        return id;
      }
    }
    if (isReleased) {
      throw Errors.of(ErrorCode.ERR_DATASYSTEM_FAILED, this + " was released");
    }
    if (!getObjId().matches("[\\w-]{9}[0-9a-f]{11}")) {
      throw Errors.invalid("\"" + getObjId() + "\" is not the ID of an object");
    }
    session.engine().retain(id);
    hold = new Hold(this, session);
    return id;
  }

  /** For the SDK: what the value is read as, with its type arguments. */
  public Type valueType() {
    if (isByteBuffer) {
      return ByteBuffer.class;
    }
    return genericType == null ? Object.class : genericType;
  }

  /** One count of one session. */
  private static final class Hold extends Cleaner.Cleanable {
    final Session session;
    final byte[] id;
    final Hold other; // of the same reference in another session

    Hold(ObjectRef ref, Session session) {
      super(ref);
      this.session = session;
      id = ref.id;
      other = ref.hold;
    }

    @Override
    protected void release() {
      session.engine().release(id);
    }
  }
}
