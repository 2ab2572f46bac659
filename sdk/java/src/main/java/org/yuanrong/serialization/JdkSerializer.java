package org.yuanrong.serialization;

import com.esotericsoftware.kryo.kryo5.Kryo;
import com.esotericsoftware.kryo.kryo5.Serializer;
import com.esotericsoftware.kryo.kryo5.io.Input;
import com.esotericsoftware.kryo.kryo5.io.Output;
import java.io.ByteArrayInputStream;
import java.io.ByteArrayOutputStream;
import java.io.IOException;
import java.io.ObjectInputStream;
import java.io.ObjectOutputStream;
import java.io.ObjectStreamClass;
import java.io.OutputStream;
import java.io.Serializable;
import java.lang.invoke.SerializedLambda;
import java.lang.reflect.Field;
import java.util.ArrayList;
import java.util.Arrays;
import java.util.Collection;
import java.util.ConcurrentModificationException;
import java.util.Iterator;
import java.util.LinkedHashMap;
import java.util.LinkedHashSet;
import java.util.List;
import java.util.Map;
import java.util.PriorityQueue;
import java.util.Set;
import java.util.SortedMap;
import java.util.SortedSet;
import java.util.TreeMap;
import java.util.TreeSet;
import java.util.concurrent.ArrayBlockingQueue;
import java.util.concurrent.locks.Lock;
import java.util.regex.Pattern;
import lombok.RequiredArgsConstructor;

/**
 * Writes one object with Java serialization, which alone may read the JDK's fields and runs hooks
 * such as {@code writeObject}.
 *
 * <p>The objects that it refers to, its parts, are handed back to Kryo and written first. So they
 * need not be {@code Serializable}, and stay shared with the rest of the graph.
 */
final class JdkSerializer extends Serializer<Object> {
  private static final Pattern UNMODIFIABLE =
      Pattern.compile(
          "java\\.util\\.(Arrays\\$ArrayList|CollSer|ImmutableCollections"
              + "|Collections\\$(Unmodifiable|Singleton|Empty|Copies))");

  private final Field dropped;
  private final boolean isJdk;
  private final boolean isUnmodifiable;
  private final boolean isContainer;
  private final boolean isSynchronizedWrapper;

  /** A plain collection, unless its own hooks might change it. */
  private final boolean mustNotChange;

  JdkSerializer(ClassLayout layout) {
    dropped = layout.droppedField();
    isJdk = ClassLayout.isJdk(layout.type);
    isUnmodifiable = UNMODIFIABLE.matcher(layout.type.getName()).lookingAt();
    isContainer = layout.isContainer();
    isSynchronizedWrapper = layout.type.getName().startsWith("java.util.Collections$Synchronized");
    mustNotChange = layout.isPlainContainer() && !layout.hasOwnHooks;
  }

  @Override
  public void write(Kryo kryo, Output out, Object value) {
    Object root = serializable(value, ((Graph) kryo).keepsClasses);
    if (isSynchronizedWrapper) {
      synchronized (root) { // its own writeObject holds the lock, but the collection is a part
        writeWithParts(kryo, out, root);
      }
    } else {
      writeWithParts(kryo, out, root);
    }
  }

  /** A container begins with its size, which {@link Graph} reads. */
  private void writeWithParts(Kryo kryo, Output out, Object root) {
    Iterator<?> witness = mustNotChange ? Graph.keysOf(root).iterator() : null;
    int size = isContainer ? Graph.keysOf(root).size() : 0;
    List<Object> parts = new ArrayList<>();
    byte[] bytes =
        root instanceof ArrayBlockingQueue ? streamOfQueue(root, parts) : streamOf(root, parts);
    if (witness != null) {
      if (Graph.keysOf(root).size() != size) {
        throw new ConcurrentModificationException();
      }
      if (size > 0) {
        witness.next(); // also fails after changes that have left the size as it was
      }
    }
    if (isContainer) {
      out.writeVarInt(size, true);
    }
    out.writeVarInt(parts.size(), true);
    for (Object part : parts) {
      try {
        kryo.writeClassAndObject(out, part);
      } catch (RuntimeException e) {
        boolean orders =
            part == comparatorOf(root)
                || comparatorOf(root) != null && part instanceof SerializedLambda;
        throw orders
            ? new Refusal(
                Refusal.Fallback.UNSORTED,
                "its comparator would be lost: " + Refusal.of(e).getMessage())
            : e;
      }
    }
    GraphSerializers.writeSized(out, bytes);
  }

  /** Returns the Java serialization of an object, and adds its parts to the list. */
  private static byte[] streamOf(Object root, List<Object> parts) {
    ByteArrayOutputStream bytes = new ByteArrayOutputStream(256);
    try (ObjectOutputStream stream = new Writer(bytes, parts)) {
      stream.writeObject(root);
    } catch (IOException e) {
      throw Refusal.of(e);
    }
    return bytes.toByteArray();
  }

  /**
   * An {@code ArrayBlockingQueue} is serialized without its lock, so its indexes might not match
   * its array. The lock is private, but it is one of the parts, and follows the array.
   */
  private static byte[] streamOfQueue(Object queue, List<Object> parts) {
    byte[] unlocked = streamOf(queue, parts);
    if (parts.size() < 2 || !(parts.get(0) instanceof Object[] && parts.get(1) instanceof Lock)) {
      return unlocked; // a subclass has replaced itself
    }
    Lock lock = (Lock) parts.get(1);
    parts.clear();
    lock.lock();
    try {
      byte[] bytes = streamOf(queue, parts);
      parts.set(0, ((Object[]) parts.get(0)).clone());
      return bytes;
    } finally {
      lock.unlock();
    }
  }

  @Override
  public Object read(Kryo kryo, Input in, Class<?> type) {
    Graph graph = (Graph) kryo;
    Object[] parts = new Object[in.readVarInt(true)];
    for (int i = 0; i < parts.length; i++) {
      graph.nextMayResolve = true;
      parts[i] = kryo.readClassAndObject(in);
    }
    graph.nextMayResolve = false;
    try (ObjectInputStream stream =
        new Reader(GraphSerializers.readSized(in), parts, graph.classes)) {
      Object value = stream.readObject();
      if (graph.keepsClasses || !isUnmodifiable) {
        return value;
      }
      // Under the old rule, programs may modify every collection that they receive.
      boolean wraps = type.getName().contains("$Unmodifiable") && parts.length == 1;
      return wraps ? parts[0] : copyOf(value);
    } catch (IOException | ClassNotFoundException e) {
      throw Refusal.of(e);
    }
  }

  /** Returns the object to write for a value, or refuses the value. */
  private Object serializable(Object value, boolean keepsClasses) {
    String name = value.getClass().getName();
    if (value.getClass() == NullPointerException.class) {
      return withFixedMessage((Throwable) value);
    }
    if (value instanceof Serializable) {
      if (dropped != null) {
        throw new Refusal(
            name
                + " would lose its field "
                + dropped.getName()
                + "; make "
                + dropped.getDeclaringClass().getName()
                + " Serializable");
      }
      return value;
    }
    if (value.getClass().isSynthetic()) {
      throw new Refusal(
          "the lambda "
              + name
              + " is not Serializable; cast it, as in (Comparator<T> & Serializable), or use a"
              + " class");
    }
    boolean isView = isJdk && (value instanceof Collection || value instanceof Map);
    if (isView && !keepsClasses) {
      return copyOf(value);
    }
    throw new Refusal(
        name
            + " is not Serializable; "
            + (isView
                ? "copy it into a new collection"
                : "pass the data to make it from, or mark its field transient"));
  }

  private static Object comparatorOf(Object value) {
    if (value instanceof SortedMap) {
      return ((SortedMap<?, ?>) value).comparator();
    }
    if (value instanceof SortedSet) {
      return ((SortedSet<?>) value).comparator();
    }
    return value instanceof PriorityQueue ? ((PriorityQueue<?>) value).comparator() : null;
  }

  /** The JVM computes the message of this exception on demand, and does not serialize it. */
  private static Throwable withFixedMessage(Throwable thrown) {
    Throwable copy = new NullPointerException(thrown.getMessage()).initCause(thrown.getCause());
    copy.setStackTrace(thrown.getStackTrace());
    Arrays.stream(thrown.getSuppressed()).forEach(copy::addSuppressed);
    return copy;
  }

  private static Object copyOf(Object value) {
    if (value instanceof SortedMap) {
      return new TreeMap<>((SortedMap<?, ?>) value);
    }
    if (value instanceof SortedSet) {
      return copyOfSorted((SortedSet<?>) value);
    }
    if (value instanceof Map) {
      return new LinkedHashMap<>((Map<?, ?>) value);
    }
    return value instanceof Set
        ? new LinkedHashSet<>((Set<?>) value)
        : new ArrayList<>((Collection<?>) value);
  }

  /** The constructor would rely on the size, and the keys of a concurrent map may change. */
  private static <T> SortedSet<T> copyOfSorted(SortedSet<T> set) {
    SortedSet<T> copy = new TreeSet<>(set.comparator());
    set.forEach(copy::add);
    return copy;
  }

  /** Takes the place of a part in the stream. */
  @RequiredArgsConstructor
  private static final class Part implements Serializable {
    private static final long serialVersionUID = 1L;

    final int index;
  }

  private static final class Writer extends ObjectOutputStream {
    private final List<Object> parts;
    private boolean rootSeen;

    Writer(OutputStream out, List<Object> parts) throws IOException {
      super(out);
      this.parts = parts;
      enableReplaceObject(true);
    }

    @Override
    protected Object replaceObject(Object object) {
      if (!rootSeen) {
        rootSeen = true;
        return object;
      }
      if (object instanceof String
          || object instanceof StackTraceElement
          || object instanceof StackTraceElement[]) {
        return object;
      }
      parts.add(object);
      return new Part(parts.size() - 1);
    }
  }

  private static final class Reader extends ObjectInputStream {
    private final Object[] parts;
    private final ProgramClasses classes;

    Reader(byte[] bytes, Object[] parts, ProgramClasses classes) throws IOException {
      super(new ByteArrayInputStream(bytes));
      this.parts = parts;
      this.classes = classes;
      enableResolveObject(true);
    }

    @Override
    protected Object resolveObject(Object object) {
      return object instanceof Part ? parts[((Part) object).index] : object;
    }

    @Override
    protected Class<?> resolveClass(ObjectStreamClass described)
        throws IOException, ClassNotFoundException {
      try {
        return classes.find(described.getName());
      } catch (ClassNotFoundException e) {
        return super.resolveClass(described); // knows the primitive types
      }
    }
  }
}
