package org.yuanrong.serialization;

import com.fasterxml.jackson.databind.JsonMappingException;
import java.io.EOFException;
import java.io.IOException;
import java.lang.reflect.Type;
import java.lang.reflect.TypeVariable;
import java.nio.ByteBuffer;
import java.nio.charset.StandardCharsets;
import java.util.Arrays;
import java.util.StringJoiner;
import org.msgpack.core.MessageFormat;
import org.msgpack.core.MessagePack;
import org.msgpack.core.MessagePack.Code;
import org.msgpack.core.MessageUnpacker;
import org.yuanrong.jni.Core;
import org.yuanrong.jni.IncomingValue;
import org.yuanrong.runtime.Cleaner;
import org.yuanrong.runtime.Errors;

/**
 * A value, or the arguments of a task, as the core has given it. The counterpart of {@link
 * Encoder}; not for programs.
 */
public final class Decoder extends IncomingValue implements AutoCloseable {
  private static final ThreadLocal<Decoder> OWN = new ThreadLocal<>();
  private static final Object COMPOUND = new Object();

  private boolean inUse;
  private int position;

  /** The number of the next value in the Java form. */
  private int index;

  private JavaFormReader formReader; // made on demand

  /** Returns this thread's decoder, or a new one if that is in use, for a value of this type. */
  public static Decoder open(Type type, boolean inPlace) {
    Decoder decoder = OWN.get();
    if (decoder == null || decoder.inUse) {
      decoder = new Decoder();
      OWN.set(decoder);
    }
    decoder.inUse = true;
    decoder.wantsBytes = type == ByteBuffer.class || type == byte[].class;
    decoder.wantsView = type == ByteBuffer.class && inPlace;
    decoder.wantsNumbers = JavaForm.tagOfNumbers(type);
    return decoder;
  }

  @Override
  public void close() {
    inUse = false;
    data = small;
    view = null;
    javaForm = null;
    formReader = null;
    numbers = null;
    index = 0;
    raw = false;
    size = 0;
    position = 0;
  }

  /**
   * Goes to the first element of an array, and returns their number. No bytes are an empty array.
   */
  public int elements() throws IOException {
    position = 0;
    index = 0;
    if (size == 0) {
      return 0;
    }
    byte code = (byte) number(1);
    if (!raw && (code & 0xf0) == 0x90) {
      return code & 0x0f;
    }
    if (!raw && (code == Code.ARRAY16 || code == Code.ARRAY32)) {
      return length(code == Code.ARRAY16 ? 2 : 4);
    }
    throw new IOException("the arguments are no array");
  }

  /** Reads the ID of a reference if one is next, and returns null otherwise. */
  public byte[] reference() throws IOException {
    if (size - position < 3
        || data[position] != Code.EXT8
        || data[position + 1] != Core.ID_SIZE
        || data[position + 2] != Serializer.REFERENCE) {
      return null;
    }
    position += 3;
    index++;
    return take(Core.ID_SIZE);
  }

  /** Returns the type of the next value, by the name that all SDKs use. */
  public String kind() {
    if (raw || view != null) {
      return "bytes";
    }
    if (numbers != null) {
      return "list";
    }
    if (position >= size) {
      return "nothing";
    }
    switch (MessageFormat.valueOf(data[position]).getValueType()) {
      case NIL:
        return "nil";
      case BOOLEAN:
        return "bool";
      case INTEGER:
        return "int";
      case FLOAT:
        return "float";
      case STRING:
        return "str";
      case BINARY:
        return "bytes";
      case ARRAY:
        return "list";
      case MAP:
        return "map";
      default:
        return data[position] == Code.EXT8 && data[position + 1] == Core.ID_SIZE
            ? "reference"
            : "time";
    }
  }

  /** Returns whether the values came with a Java form. */
  public boolean isFromJava() {
    return javaForm != null;
  }

  /** Returns whether the next value has a class that its MessagePack does not tell. */
  public boolean hasClass() {
    return javaForm != null
        && index < (javaForm[1] & 0xff)
        && javaForm[JavaForm.HEAD + index] != JavaForm.PLAIN;
  }

  /** Returns whether the next value, which {@link #hasClass}, needs no conversion to this type. */
  public boolean fits(Type type) {
    return formReader().fits(index, type);
  }

  /**
   * Reads the object of a saved state, which its Java form follows.
   *
   * @param initial whether it must also be readable as a bean, like that of older releases
   */
  public Object readState(Class<?> type, boolean initial) throws IOException {
    int start = position;
    if (initial) {
      convert(type);
    } else {
      skipValue();
    }
    javaForm = (byte[]) convert(byte[].class);
    formReader = new JavaFormReader(javaForm, this, true);
    position = start;
    index = 0;
    return read(type);
  }

  /** Like {@link #readState}, but never converts the bean instead, whose fields have no names. */
  public Object readStateByNames(Class<?> type) throws IOException {
    skipValue();
    return JavaFormReader.readStored((byte[]) convert(byte[].class), type);
  }

  /**
   * Reads the next value.
   *
   * @throws IOException naming the type and what came instead
   */
  public Object read(Type type) throws IOException {
    if (view != null) {
      return shared();
    }
    if (type == void.class || type == Void.class) {
      index++;
      if (!raw) {
        skipValue();
      }
      return null;
    }
    if (raw) {
      return bytes(type);
    }
    boolean hasClass = hasClass();
    int at = index++;
    boolean isLong =
        hasClass && type == long.class && javaForm[JavaForm.HEAD + at] < JavaForm.GRAPH; // hot
    return hasClass && !isLong ? formReader().read(at, type) : convert(type);
  }

  void skipValue() throws IOException {
    if (position > 0) { // at 0 it is the only value
      position += data[position] == Code.NIL ? 1 : lengthOfNext();
    }
  }

  /** Reads the next MessagePack as a type. */
  Object convert(Type type) throws IOException {
    if (numbers != null) {
      if (numbers.getClass() == type) {
        return numbers;
      }
      data = Serializer.serialize(numbers);
      size = data.length;
      numbers = null;
    }
    int start = position;
    Object value = scalar(type);
    if (value != COMPOUND) {
      return value;
    }
    position = start;
    try {
      int length = start == 0 ? size : lengthOfNext();
      value = Serializer.read(data, start, length, type);
      position += length;
      return value;
    } catch (IOException e) {
      throw mismatch(type, ": " + Errors.shorten(e.getMessage()) + fieldOf(e), e);
    }
  }

  /** Returns words for the field in which reading has failed, or none. */
  static String fieldOf(Exception failure) {
    StringJoiner path = new StringJoiner(".", " (in the field ", ")").setEmptyValue("");
    if (failure instanceof JsonMappingException) {
      for (JsonMappingException.Reference step : ((JsonMappingException) failure).getPath()) {
        if (step.getFieldName() != null) {
          path.add(Errors.shorten(step.getFieldName()));
        }
      }
    }
    return path.toString();
  }

  private JavaFormReader formReader() {
    if (formReader == null) {
      formReader = new JavaFormReader(javaForm, this, false);
    }
    return formReader;
  }

  private IOException mismatch(Type type, String detail, Exception cause) {
    String name = type.getTypeName();
    String words = "Cannot deserialize value of type";
    return new IOException(
        "expected "
            + name
            + ", got "
            + kind()
            + (detail.contains(words) ? "" : ": " + words + " `" + name + "`")
            + detail,
        cause);
  }

  private ByteBuffer shared() {
    long held = hold;
    Cleaner.register(view, () -> Core.releaseView(held)); // every slice refers to view
    Cleaner.weigh(view.capacity());
    return view.asReadOnlyBuffer();
  }

  private Object bytes(Type type) throws IOException {
    if (type == ByteBuffer.class) {
      return ByteBuffer.wrap(data);
    }
    if (type == byte[].class || type == Object.class || type instanceof TypeVariable) {
      return data;
    }
    throw mismatch(type, "", null);
  }

  // hot: whatever needs a conversion is left to Jackson.
  private Object scalar(Type type) throws IOException {
    byte code = (byte) number(1);
    boolean any = type == Object.class;
    if (code >= -32) {
      return integer(code, type);
    }
    if (code >= Code.UINT8 && code <= Code.UINT64) {
      long n = number(1 << code - Code.UINT8);
      return n < 0 ? COMPOUND : integer(n, type);
    }
    if (code >= Code.INT8 && code <= Code.INT64) {
      int bytes = 1 << code - Code.INT8;
      int spare = 64 - 8 * bytes;
      return integer(number(bytes) << spare >> spare, type);
    }
    if (code == Code.NIL && (any || type == String.class)) {
      return null;
    }
    if ((code == Code.TRUE || code == Code.FALSE)
        && (any || type == boolean.class || type == Boolean.class)) {
      return code == Code.TRUE;
    }
    if (code == Code.FLOAT64 && (any || type == double.class || type == Double.class)) {
      return Double.longBitsToDouble(number(8));
    }
    if (code >= Code.BIN8 && code <= Code.BIN32 && (any || type == byte[].class)) {
      return take(length(1 << code - Code.BIN8));
    }
    boolean fixed = (code & 0xe0) == 0xa0;
    if ((fixed || code >= Code.STR8 && code <= Code.STR32) && (any || type == String.class)) {
      int length = fixed ? code & 0x1f : length(1 << code - Code.STR8);
      return new String(data, skip(length), length, StandardCharsets.UTF_8);
    }
    return COMPOUND;
  }

  private static Object integer(long n, Type type) {
    if (n == (int) n && (type == int.class || type == Integer.class || type == Object.class)) {
      return (int) n;
    }
    return type == long.class || type == Long.class || type == Object.class ? n : COMPOUND;
  }

  private int lengthOfNext() throws IOException {
    UnsafeAccess.configure();
    try (MessageUnpacker unpacker =
        MessagePack.newDefaultUnpacker(data, position, size - position)) {
      unpacker.skipValue();
      return (int) unpacker.getTotalReadBytes();
    }
  }

  private long number(int bytes) throws IOException {
    long n = 0;
    for (int i = skip(bytes); i < position; i++) {
      n = n << 8 | data[i] & 0xff;
    }
    return n;
  }

  private int length(int bytes) throws IOException {
    return (int) Math.min(number(bytes), Integer.MAX_VALUE);
  }

  private byte[] take(int count) throws IOException {
    int from = skip(count);
    return Arrays.copyOfRange(data, from, position);
  }

  /** Skips bytes, and returns where they begin. */
  private int skip(int count) throws IOException {
    if (count > size - position) {
      throw new EOFException("the value ends too early");
    }
    position += count;
    return position - count;
  }
}
