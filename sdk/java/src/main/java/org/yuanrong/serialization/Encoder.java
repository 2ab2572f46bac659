package org.yuanrong.serialization;

import java.io.IOException;
import java.io.OutputStream;
import java.nio.ByteBuffer;
import java.nio.charset.StandardCharsets;
import java.util.ArrayList;
import java.util.Arrays;
import java.util.LinkedHashSet;
import java.util.List;
import java.util.Set;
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
 * JVM to start and allocates for each value. Jackson writes all other values. Where MessagePack
 * would lose a class, a {@link JavaForm} goes with it.
 */
public final class Encoder extends OutgoingValue implements AutoCloseable {
  /**
   * Arrays of bytes or numbers from this size on are objects of their own: that saves three copies.
   */
  private static final int LEAST_APART = 64 << 10;

  private static final ThreadLocal<Encoder> OWN = new ThreadLocal<>();

  /** References passed by value, then nested references. The list keeps them reachable. */
  private final List<ObjectRef> refs = new ArrayList<>();

  /** Objects that were made for arguments. */
  private final List<ObjectRef> made = new ArrayList<>();

  private Session session; // null while it is not in use

  /** Who may read the values. */
  private enum Readers {
    /** A worker of Java, so under the rule java-classes a graph needs no MessagePack. */
    JAVA,
    /** A caller in another language, who may pass the reference on to Java. */
    OTHERS_FIRST,
    ANY
  }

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

  /** Returns how many bytes it holds, with the Java form. */
  public long weight() {
    return size + JavaForm.sizeOfNumbers(numbers) + (javaForm == null ? 0 : javaForm.length);
  }

  /** Returns how many bytes the body has. */
  public int size() {
    return size;
  }

  /** Encodes an object or a result. For a buffer, it encodes the remaining bytes. */
  public Encoder value(Object value) throws YRException {
    return value(value, true);
  }

  /** The same, but unless it is {@code forJava}, a value that only Java could read is an error. */
  public Encoder value(Object value, boolean forJava) throws YRException {
    if (value instanceof byte[]) {
      return bytes(ByteBuffer.wrap((byte[]) value));
    }
    if (value instanceof ByteBuffer) {
      return bytes((ByteBuffer) value);
    }
    byte tag = JavaForm.tagOf(value);
    if (tag == JavaForm.PLAIN) {
      write(value, 0);
    } else if (tag == JavaForm.GRAPH) {
      withGraph(
          new Object[] {value}, new byte[] {tag}, forJava ? Readers.ANY : Readers.OTHERS_FIRST);
    } else {
      javaForm = JavaForm.ofTag(tag);
      if (JavaForm.sizeOfNumbers(value) >= LEAST_APART) {
        numbers = value;
      } else {
        write(value, 0);
      }
    }
    return finish();
  }

  /**
   * Encodes arguments.
   *
   * @param toJava whether Java reads them, where a heap buffer must arrive as one
   */
  public Encoder arguments(Object[] arguments, boolean toJava) throws YRException {
    header(arguments.length, Code.FIXARRAY_PREFIX, 16, Code.ARRAY16);
    byte[] tags = toJava ? tagsOf(arguments) : null;
    if (tags != null) {
      withGraph(arguments, tags, Readers.JAVA);
      return finish();
    }
    for (int i = 0; i < arguments.length; i++) {
      argument(arguments[i], i + 1, toJava);
    }
    return finish();
  }

  /** Tells the worker that the caller is Java, also if no argument needs a Java form. */
  public Encoder fromJava() {
    if (javaForm == null) {
      javaForm = JavaForm.ofTag(JavaForm.PLAIN);
    }
    return this;
  }

  /** Encodes the state of an instance, as {@code runtime.server.Instance} describes it. */
  public Encoder state(boolean initial, Object object) throws YRException {
    header(4, Code.FIXARRAY_PREFIX, 16, Code.ARRAY16);
    write(initial, 0);
    int start = size;
    String name = object.getClass().getName();
    write(name, 0);
    JavaForm form =
        withGraph(
            new Object[] {object},
            new byte[] {JavaForm.GRAPH},
            initial ? Readers.OTHERS_FIRST : Readers.ANY);
    if (form.tags[0] == JavaForm.REFUSED
        && (!form.allowsFallback(0) || JavaClassesRule.applies())) {
      throw cannotSerialize(object, 0, form.reason(0), null);
    }
    if (standIn != null) { // older workers would take nil for no state, but fail on this name
      size = start;
      write(name + " (whose state needs yr 0.5 or newer)", 0);
      write(null, 0);
    }
    write(javaForm, 0);
    javaForm = null;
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
    javaForm = null;
    standIn = null;
    numbers = null;
    ids = null;
    raw = false;
    offset = 0;
    size = 0;
    byValue = 0;
  }

  void contain(ObjectRef ref) {
    refs.add(ref);
  }

  /** Returns null if all arguments are plain. */
  private static byte[] tagsOf(Object[] arguments) {
    byte[] tags = null;
    for (int i = 0; i < arguments.length; i++) {
      byte tag = JavaForm.tagOf(arguments[i]);
      if (tag != JavaForm.PLAIN
          && !goesApart(arguments[i], true)
          && !(arguments[i] instanceof InvokeArg)) {
        tags = tags == null ? new byte[arguments.length] : tags;
        tags[i] = tag;
      }
    }
    return tags;
  }

  private void argument(Object argument, int position, boolean toJava) throws YRException {
    if (goesApart(argument, toJava)) {
      ObjectRef object = session.objects().store(argument);
      made.add(object);
      reference(object);
    } else if (argument instanceof ObjectRef) {
      reference((ObjectRef) argument);
    } else if (argument instanceof InvokeArg) {
      encoded((InvokeArg) argument);
    } else {
      write(argument, position);
    }
  }

  /** Writes values as MessagePack and as a Java form. */
  private JavaForm withGraph(Object[] values, byte[] tags, Readers readers) throws YRException {
    if (values.length > JavaForm.MAX_VALUES) {
      throw Errors.invalid(
          "a Java method has at most 255 parameters, and the call has "
              + values.length
              + " arguments");
    }
    int start = size;
    try {
      JavaForm form = new JavaForm(values, tags.clone(), true);
      try {
        return bothForms(values, form, readers);
      } catch (YRException e) {
        if (JavaClassesRule.applies()) {
          throw e;
        }
        // No released program has sent this, so classes that rely on Jackson need not be left to
        // it.
        size = start;
        refs.clear();
        byValue = 0;
        return bothForms(values, new JavaForm(values, tags, false), readers);
      }
    } catch (Refusal e) {
      throw Errors.invalid("cannot serialize the values together: " + e.getMessage());
    }
  }

  private JavaForm bothForms(Object[] values, JavaForm form, Readers readers) throws YRException {
    boolean graphOnly = readers == Readers.JAVA && form.graph != null && JavaClassesRule.applies();
    for (int i = 0; i < values.length; i++) {
      int position = readers == Readers.JAVA ? i + 1 : 0;
      if (form.tags[i] < JavaForm.GRAPH) {
        argument(values[i], position, true);
        continue;
      }
      String missing =
          graphOnly ? "it is an argument for Java" : tryMessagePack(values[i], form, i);
      if (missing == null) {
        if (readers == Readers.JAVA && form.tags[i] == JavaForm.REFUSED) {
          JavaClassesRule.notice("an argument will be converted (" + form.reason(i) + ")");
        }
        continue;
      }
      if (readers == Readers.OTHERS_FIRST) {
        throw cannotSerialize(values[i], position, missing, null);
      }
      if (form.tags[i] == JavaForm.REFUSED) {
        throw cannotSerialize(values[i], position, form.reason(i), null);
      }
      form.tags[i] = JavaForm.GRAPH_ONLY;
      standIn = StandIn.of("a " + values[i].getClass().getName() + ": " + missing);
      write(null, position);
    }
    if (form.graph != null && !form.graph.refs.isEmpty()) {
      Set<ObjectRef> more = new LinkedHashSet<>(form.graph.refs);
      refs.forEach(more::remove);
      refs.addAll(more);
    }
    javaForm = form.toBytes();
    return form;
  }

  /** Writes a value's MessagePack and returns null, or returns why it has none. */
  private String tryMessagePack(Object value, JavaForm form, int index) {
    if (form.tags[index] == JavaForm.GRAPH && !form.graph.suitsJackson) {
      return "it contains itself, or repeats millions of shared objects";
    }
    int start = size;
    try {
      Serializer.write(value, this, new Sink());
      return null;
    } catch (IOException
        | RuntimeException
        | LinkageError
        | StackOverflowError
        | OutOfMemoryError e) {
      size = start;
      return reasonOf(e);
    }
  }

  private static boolean goesApart(Object argument, boolean toJava) {
    if (argument instanceof ByteBuffer) {
      return !toJava || ((ByteBuffer) argument).isDirect();
    }
    if (JavaForm.sizeOfNumbers(argument) >= LEAST_APART) {
      return true;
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
      throw cannotSerialize(value, position, reasonOf(e), e);
    }
  }

  private static String reasonOf(Throwable failure) {
    if (failure instanceof StackOverflowError) {
      return "it contains itself";
    }
    // Jackson's advice would not help, because the SDK's mapper takes no modules.
    return Errors.shorten(String.valueOf(failure.getMessage()))
        .replaceFirst(
            "not supported by default: add Module .*",
            "has no form in other languages; convert it to text or numbers");
  }

  private static YRException cannotSerialize(
      Object value, int position, String why, Throwable cause) {
    String what = position == 0 ? "the value" : "argument " + position;
    return new YRException(
        ErrorCode.ERR_PARAM_INVALID,
        ModuleCode.RUNTIME,
        "cannot serialize " + what + ", a " + value.getClass().getName() + ": " + why,
        cause == null ? new IOException(why) : cause);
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
