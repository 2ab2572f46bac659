package org.yuanrong.serialization;

import java.io.IOException;
import java.io.OutputStream;
import java.nio.ByteBuffer;
import java.nio.charset.StandardCharsets;
import java.util.ArrayList;
import java.util.Arrays;
import java.util.List;
import org.msgpack.core.MessagePack.Code;
import org.yuanrong.api.InvokeArg;
import org.yuanrong.errorcode.ErrorCode;
import org.yuanrong.errorcode.ModuleCode;
import org.yuanrong.exception.YRException;
import org.yuanrong.jni.Core;
import org.yuanrong.jni.OutgoingValue;
import org.yuanrong.runtime.Errors;
import org.yuanrong.runtime.Session;
import org.yuanrong.runtime.client.ObjectRef;

/**
 * A value, or the arguments of a call, encoded for the core. Not for programs.
 *
 * <p>Scalars are written here, to the same bytes as by Jackson, which takes longer to load than a
 * JVM to start and allocates for each value. Jackson writes all other values.
 */
public final class Encoder extends OutgoingValue implements AutoCloseable {
  /** Arrays of bytes from this size on are objects of their own: that saves three copies. */
  private static final int LEAST_APART = 64 << 10;

  private static final ThreadLocal<Encoder> OWN = new ThreadLocal<>();

  /** References passed by value, then nested references. The list keeps them reachable. */
  private final List<ObjectRef> refs = new ArrayList<>();

  /** Objects that were made for arguments. */
  private final List<ObjectRef> made = new ArrayList<>();

  private Session session; // null while it is not in use

  private Encoder() {}

  /** Returns this thread's encoder, or a new one if that is in use. */
  public static Encoder open(Session session) {
    Encoder encoder = OWN.get();
    if (encoder == null || encoder.session != null) {
      encoder = new Encoder();
      OWN.set(encoder);
    }
    encoder.session = session;
    return encoder;
  }

  /** Returns how many bytes it holds. */
  public int size() {
    return size;
  }

  /** Encodes an object or a result. For a buffer, it encodes the remaining bytes. */
  public Encoder value(Object value) throws YRException {
    if (value instanceof byte[]) {
      return bytes(ByteBuffer.wrap((byte[]) value));
    }
    if (value instanceof ByteBuffer) {
      return bytes((ByteBuffer) value);
    }
    write(value, 0);
    return finish();
  }

  /**
   * Encodes arguments.
   *
   * @param toJava whether Java reads them, where a heap buffer must arrive as one
   */
  public Encoder arguments(Object[] arguments, boolean toJava) throws YRException {
    header(arguments.length, Code.FIXARRAY_PREFIX, 16, Code.ARRAY16);
    for (int i = 0; i < arguments.length; i++) {
      Object argument = arguments[i];
      if (goesApart(argument, toJava)) {
        ObjectRef object = session.objects().store(argument);
        made.add(object);
        reference(object);
      } else if (argument instanceof ObjectRef) {
        reference((ObjectRef) argument);
      } else if (argument instanceof InvokeArg) {
        encoded((InvokeArg) argument);
      } else {
        write(argument, i + 1);
      }
    }
    return finish();
  }

  @Override
  public void close() {
    while (!made.isEmpty()) {
      made.remove(made.size() - 1).release();
    }
    refs.clear();
    session = null;
    data = small;
    direct = null;
    ids = null;
    raw = false;
    offset = 0;
    size = 0;
    byValue = 0;
  }

  void contain(ObjectRef ref) {
    refs.add(ref);
  }

  private static boolean goesApart(Object argument, boolean toJava) {
    if (argument instanceof ByteBuffer) {
      return !toJava || ((ByteBuffer) argument).isDirect();
    }
    return toJava && argument instanceof byte[] && ((byte[]) argument).length >= LEAST_APART;
  }

  private Encoder finish() throws YRException {
    ids = refs.isEmpty() ? null : ObjectRef.idsOf(refs, session);
    return this;
  }

  private Encoder bytes(ByteBuffer buffer) {
    raw = true;
    size = buffer.remaining();
    if (buffer.isDirect()) {
      data = null;
      direct = buffer;
      offset = buffer.position();
    } else if (buffer.hasArray()) {
      data = buffer.array();
      offset = buffer.arrayOffset() + buffer.position();
    } else {
      data = new byte[size];
      buffer.duplicate().get(data);
    }
    return this;
  }

  private void reference(ObjectRef ref) throws YRException {
    refs.add(byValue++, ref);
    put(Code.EXT8, Core.ID_SIZE << 8 | Serializer.REFERENCE, 2);
    append(ref.idIn(session), 0, Core.ID_SIZE);
  }

  private void encoded(InvokeArg argument) throws YRException {
    if (argument.isObjectRef()) {
      reference(new ObjectRef(argument.getObjId()));
      return;
    }
    append(argument.getData(), 0, argument.getData().length);
    for (String id : argument.getNestedObjects()) {
      contain(new ObjectRef(id));
    }
  }

  // hot: position counts arguments from 1, and is 0 for any other value.
  private void write(Object value, int position) throws YRException {
    if (value == null) {
      put(Code.NIL, 0, 0);
    } else if (value instanceof Integer || value instanceof Long) {
      integer(((Number) value).longValue());
    } else if (value instanceof Boolean) {
      put((Boolean) value ? Code.TRUE : Code.FALSE, 0, 0);
    } else if (value instanceof Double) {
      put(Code.FLOAT64, Double.doubleToRawLongBits((Double) value), 8);
    } else if (value instanceof String) {
      sized(((String) value).getBytes(StandardCharsets.UTF_8), 32, Code.STR8);
    } else if (value instanceof byte[]) {
      sized((byte[]) value, 0, Code.BIN8);
    } else {
      compound(value, position);
    }
  }

  private void compound(Object value, int position) throws YRException {
    try {
      Serializer.write(value, this, new Sink());
    } catch (IOException | RuntimeException | StackOverflowError e) {
      String what = position == 0 ? "the value" : "argument " + position;
      String why =
          e instanceof StackOverflowError ? "it contains itself" : Errors.shorten(e.getMessage());
      throw new YRException(
          ErrorCode.ERR_PARAM_INVALID,
          ModuleCode.RUNTIME,
          "cannot serialize " + what + ", a " + value.getClass().getName() + ": " + why,
          e);
    }
  }

  private void integer(long n) {
    if (n >= -32 && n < 128) {
      put((int) n, 0, 0);
    } else if (n > 0) {
      int width = n < 1 << 8 ? 0 : n < 1 << 16 ? 1 : n < 1L << 32 ? 2 : 3;
      put(Code.UINT8 + width, n, 1 << width);
    } else {
      int width = n == (byte) n ? 0 : n == (short) n ? 1 : n == (int) n ? 2 : 3;
      put(Code.INT8 + width, n, 1 << width);
    }
  }

  private void sized(byte[] bytes, int fixLimit, int code8) {
    if (bytes.length >= fixLimit && bytes.length < 1 << 8) {
      put(code8, bytes.length, 1);
    } else {
      header(bytes.length, Code.FIXSTR_PREFIX, fixLimit, code8 + 1);
    }
    append(bytes, 0, bytes.length);
  }

  private void header(int length, int fixPrefix, int fixLimit, int code16) {
    if (length < fixLimit) {
      put(fixPrefix | length, 0, 0);
    } else if (length < 1 << 16) {
      put(code16, length, 2);
    } else {
      put(code16 + 1, length, 4);
    }
  }

  /** Writes a code and the low bytes of a number. */
  private void put(int code, long number, int bytes) {
    reserve(1 + bytes);
    data[size++] = (byte) code;
    for (int i = bytes - 1; i >= 0; i--) {
      data[size++] = (byte) (number >> 8 * i);
    }
  }

  private void append(byte[] bytes, int from, int count) {
    reserve(count);
    System.arraycopy(bytes, from, data, size, count);
    size += count;
  }

  private void reserve(int count) {
    if (count > data.length - size) {
      data = Arrays.copyOf(data, Math.max(Math.addExact(size, count), size + size / 2));
    }
  }

  private final class Sink extends OutputStream {
    @Override
    public void write(int b) {
      put(b, 0, 0);
    }

    @Override
    public void write(byte[] bytes, int from, int count) {
      append(bytes, from, count);
    }
  }
}
