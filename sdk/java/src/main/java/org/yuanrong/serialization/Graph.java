package org.yuanrong.serialization;

import com.esotericsoftware.kryo.kryo5.Kryo;
import com.esotericsoftware.kryo.kryo5.Serializer;
import com.esotericsoftware.kryo.kryo5.io.Input;
import com.esotericsoftware.kryo.kryo5.io.Output;
import com.esotericsoftware.kryo.kryo5.objenesis.instantiator.ObjectInstantiator;
import com.esotericsoftware.kryo.kryo5.objenesis.strategy.StdInstantiatorStrategy;
import com.esotericsoftware.kryo.kryo5.serializers.ClosureSerializer;
import com.esotericsoftware.kryo.kryo5.serializers.CollectionSerializer;
import com.esotericsoftware.kryo.kryo5.serializers.EnumNameSerializer;
import com.esotericsoftware.kryo.kryo5.serializers.FieldSerializer;
import com.esotericsoftware.kryo.kryo5.serializers.MapSerializer;
import com.esotericsoftware.kryo.kryo5.util.DefaultClassResolver;
import java.lang.reflect.Field;
import java.lang.reflect.InvocationHandler;
import java.lang.reflect.Modifier;
import java.util.ArrayList;
import java.util.Arrays;
import java.util.Collection;
import java.util.HashMap;
import java.util.HashSet;
import java.util.List;
import java.util.Map;
import java.util.PriorityQueue;
import java.util.Queue;
import java.util.Set;
import java.util.concurrent.ArrayBlockingQueue;
import org.yuanrong.runtime.client.ObjectRef;

/**
 * Kryo, set up to write or read one object graph at a time. {@link GraphSerializers} chooses how
 * each class is written. Every failure is a {@link Refusal}.
 */
@SuppressWarnings("rawtypes") // as in Kryo's interface
final class Graph extends Kryo {
  /** A pool, because a virtual thread would not reuse its own. */
  private static final Queue<Graph> IDLE = new ArrayBlockingQueue<>(16);

  /** Stands for the table of {@link FieldList}s, as the last element of a root. */
  static final Object FIELD_TABLE = new Object();

  /** Whether the rule java-classes applies. */
  boolean keepsClasses;

  /** While reading: finds classes by name. */
  ProgramClasses classes;

  /** While reading: the next object may be a stand-in that {@code writeReplace} returned. */
  boolean nextMayResolve;

  /** While writing: what has been found so far. */
  Written written;

  private final GraphReferences references = (GraphReferences) getReferenceResolver();

  /** While reading a cyclic graph: the checks to run at its end. */
  private List<Runnable> deferred;

  /** Counts the graphs, so that a serializer knows when it meets its class first in one. */
  private long serial;

  /** While writing: the lines of the table of fields. */
  private final List<byte[]> fieldLines = new ArrayList<>();

  /** While reading: the graph, and its table of fields once that was needed. */
  private byte[] source;

  private Map<String, FieldList> fieldTable;

  /** While reading: the graph is saved state or a key, whose classes may have changed since. */
  private boolean isStored;

  /** A serialized graph. */
  static final class Written {
    byte[] bytes;
    final List<ObjectRef> refs = new ArrayList<>();

    /** False if Jackson would only run out of stack or memory. */
    boolean suitsJackson;
  }

  private Graph() {
    super(new Classes(), new GraphReferences());
    setRegistrationRequired(false);
    setAutoReset(false);
    setOptimizedGenerics(false); // a collection may hold other elements than its field declares
    // Numbers are shorter than names. Saved state has them, so only append to this list.
    for (Class<?> type :
        new Class<?>[] {
          Object[].class,
          ArrayList.class,
          HashMap.class,
          HashSet.class,
          ClosureSerializer.Closure.class,
          InvocationHandler.class
        }) {
      register(type);
    }
  }

  static Written write(Object root, boolean keepsClasses) {
    Graph graph = take(keepsClasses);
    Written written = new Written();
    graph.written = written;
    try {
      Output out = new Output(256, -1);
      graph.writeClassAndObject(out, root);
      out.writeBoolean(graph.references.cyclic);
      written.bytes = out.toBytes();
      written.suitsJackson |= graph.references.fitsInTree();
      return written;
    } catch (RuntimeException | LinkageError | StackOverflowError | OutOfMemoryError e) {
      throw Refusal.of(e);
    } finally {
      graph.release();
    }
  }

  /** Reads the graph that fills an array from an offset to its end. */
  static Object read(
      byte[] bytes, int offset, ClassLoader declared, boolean keepsClasses, boolean isStored) {
    Graph graph = take(keepsClasses);
    graph.source = bytes;
    graph.isStored = isStored;
    graph.classes = ProgramClasses.of(declared, graph.classes);
    try {
      boolean cyclic = bytes[bytes.length - 1] != 0;
      graph.deferred = cyclic ? new ArrayList<>() : null;
      Input in = new Input(bytes, offset, bytes.length - offset);
      Object root = graph.readClassAndObject(in);
      if (in.position() != bytes.length - 1) {
        throw new Refusal(
            "it is damaged, probably because a collection changed while yr 0.5.0 wrote it;"
                + " write it again");
      }
      if (cyclic) {
        graph.deferred.forEach(Runnable::run);
      }
      graph.release(); // not after a failure, which leaves references pending in Kryo
      return root;
    } catch (RuntimeException | LinkageError | StackOverflowError e) {
      throw Refusal.of(e);
    }
  }

  @Override
  public void writeClassAndObject(Output out, Object value) {
    if (value == FIELD_TABLE) {
      value = fieldLines.isEmpty() ? null : FieldList.toTable(fieldLines);
    }
    super.writeClassAndObject(out, value);
  }

  @Override
  @SuppressWarnings("unchecked")
  public Serializer getDefaultSerializer(Class type) {
    if (type.isEnum()) {
      return new EnumNameSerializer(type);
    }
    ClassLayout layout = new ClassLayout(type);
    Serializer chosen =
        GraphSerializers.kryoIsExact(type)
            ? super.getDefaultSerializer(type)
            : GraphSerializers.choose(this, layout);
    return new Checked(layout, chosen);
  }

  /** The collections that Kryo fills need their constructors. No other class's constructor runs. */
  @Override
  @SuppressWarnings("unchecked")
  protected ObjectInstantiator newInstantiator(Class type) {
    return GraphSerializers.kryoIsExact(type)
        ? super.newInstantiator(type)
        : new StdInstantiatorStrategy().newInstantiatorOf(type);
  }

  /**
   * Runs a check of what has been read. In a cyclic graph it waits until all objects are complete.
   */
  void check(Runnable check) {
    if (deferred == null) {
      check.run();
    } else {
      deferred.add(check);
    }
  }

  private static Graph take(boolean keepsClasses) {
    UnsafeAccess.configure();
    Graph idle = IDLE.poll();
    Graph graph = idle == null ? new Graph() : idle;
    graph.keepsClasses = keepsClasses;
    graph.serial++;
    return graph;
  }

  private void release() {
    reset();
    written = null;
    deferred = null;
    source = null;
    fieldTable = null;
    fieldLines.clear();
    nextMayResolve = false;
    IDLE.offer(this);
  }

  /** In a cycle, an element may have been hashed or compared before its fields were read. */
  private static void requireIntact(Object container, int size) {
    Collection<?> keys = keysOf(container);
    boolean intact = keys.size() == size;
    if (keys instanceof Set) {
      intact &= keys.containsAll(new ArrayList<>(keys));
    } else if (keys instanceof PriorityQueue) {
      intact &= isHeap((PriorityQueue<?>) keys);
    }
    if (!intact) {
      throw new Refusal(
          Refusal.Fallback.NONE,
          "a "
              + container.getClass().getName()
              + " is in a cycle with a key whose hash or order"
              + " depends on other objects; use a list there, or base them on numbers and text");
    }
  }

  private static <T> boolean isHeap(PriorityQueue<T> queue) {
    PriorityQueue<T> refilled = new PriorityQueue<>(queue.comparator());
    refilled.addAll(queue);
    return Arrays.equals(queue.toArray(), refilled.toArray());
  }

  static Collection<?> keysOf(Object container) {
    return container instanceof Map ? ((Map<?, ?>) container).keySet() : (Collection<?>) container;
  }

  /** Surrounds each serializer with the checks that turn a changed value into a refusal. */
  private final class Checked extends Serializer<Object> {
    private final ClassLayout layout;
    private final Serializer<Object> inner;
    private final boolean isContainer;
    private final boolean byFields;
    private final boolean reliesOnJackson;

    /** Kryo's serializers of collections write the size before they iterate. */
    private final boolean needsSnapshot;

    /** False if another thread may have changed the container after its size was written. */
    private final boolean hasExactSize;

    /** Null unless it writes fields. */
    private final FieldList fields;

    private final byte[] fieldLine;

    /** The graph in which it has last met its class. */
    private long metIn;

    /** The fields that the class had in that graph, if they were others. */
    private FieldList earlierFields;

    Checked(ClassLayout layout, Serializer<Object> inner) {
      this.layout = layout;
      this.inner = inner;
      isContainer = layout.isContainer();
      byFields = inner instanceof FieldSerializer || layout.isRecord();
      reliesOnJackson = layout.reliesOnJackson && !GraphSerializers.isHandle(layout.type);
      Serializer<?> kind = inner;
      needsSnapshot = kind instanceof MapSerializer || kind instanceof CollectionSerializer;
      hasExactSize = needsSnapshot || isContainer && !byFields && !layout.mayBeConcurrent();
      fields = byFields ? fieldsOf(inner) : null;
      fieldLine = byFields ? fields.toLine(layout.type) : null;
    }

    private FieldList fieldsOf(Serializer<?> serializer) {
      if (serializer instanceof RecordSerializer) {
        return FieldList.of(((RecordSerializer) serializer).byName, type -> false);
      }
      List<Field> ordered = new ArrayList<>();
      if (serializer instanceof FieldSerializer) { // not a record with hooks
        for (FieldSerializer.CachedField field : ((FieldSerializer<?>) serializer).getFields()) {
          ordered.add(field.getField());
        }
      }
      return FieldList.of(ordered, Graph.this::isFinal);
    }

    @Override
    public void write(Kryo kryo, Output out, Object value) {
      if (reliesOnJackson && !keepsClasses) {
        throw new Refusal(
            layout.type.getName()
                + " has Jackson's annotations, or transient fields and accessors");
      }
      written.suitsJackson |= reliesOnJackson || layout.hasSyntheticFields;
      if (byFields) {
        out.writeInt(layout.fingerprint);
        if (metIn != serial) {
          metIn = serial;
          fieldLines.add(fieldLine);
        }
      }
      Object contents = needsSnapshot ? Snapshots.of(value) : value;
      if (isContainer && !(inner instanceof JdkSerializer)) { // which writes the size itself
        out.writeVarInt(keysOf(contents).size(), true);
      }
      int id = references.enter();
      inner.write(kryo, out, contents);
      references.leave(id);
    }

    @Override
    public Object read(Kryo kryo, Input in, Class<?> type) {
      FieldList earlier = byFields ? earlierFields(in.readInt()) : null;
      int size = isContainer ? in.readVarInt(true) : 0;
      boolean mayResolve = nextMayResolve;
      nextMayResolve = false;
      Object value = earlier == null ? inner.read(kryo, in, type) : readChanged(in, earlier);
      if (!mayResolve && !canReplace(value, type)) {
        throw new Refusal(
            type.getName() + " becomes another class through its writeReplace or readResolve");
      }
      if (deferred != null && (value instanceof Map || value instanceof Collection)) {
        deferred.add(() -> requireIntact(value, hasExactSize ? size : keysOf(value).size()));
      }
      return value;
    }

    /** Returns null if the class has the fields with which it was written. */
    private FieldList earlierFields(int fingerprint) {
      if (metIn != serial) {
        metIn = serial;
        earlierFields = isStored || fingerprint != layout.fingerprint ? compare(fingerprint) : null;
      }
      return earlierFields;
    }

    private FieldList compare(int fingerprint) {
      fieldTable = fieldTable == null ? FieldList.fromTable(source) : fieldTable;
      FieldList earlier = fieldTable.get(layout.type.getName());
      if (fingerprint == layout.fingerprint && (earlier == null || earlier.equals(fields))) {
        return null;
      }
      earlier = earlier == null ? fields.before(layout.fingerprint - fingerprint) : earlier;
      if (earlier == null || !isStored || inner instanceof JdkSerializer) {
        throw new Refusal(
            layout.type.getName()
                + " had other fields where it was written"
                + (earlier == null
                    ? ""
                    : " (" + String.join(", ", fields.differences(earlier)) + ")")
                + (isStored
                    ? "; read it with the earlier class, and write it again with yr 0.6 or newer"
                    : "; use the same build on both sides"));
      }
      return earlier;
    }

    private Object readChanged(Input in, FieldList earlier) {
      try {
        return new ChangedClass(Graph.this, layout, earlier).read(in);
      } catch (ReflectiveOperationException e) {
        throw Refusal.of(e);
      }
    }

    /** Libraries choose among their hidden implementations, so only the visible class must stay. */
    private boolean canReplace(Object value, Class<?> type) {
      if (layout.hooks.isEmpty() || type.isInstance(value)) {
        return true;
      }
      return isContainer && !Modifier.isPublic(type.getModifiers());
    }
  }

  /** Looks names up for each graph, because a pooled Kryo serves several class loaders. */
  private static final class Classes extends DefaultClassResolver {
    @Override
    protected Class getTypeByName(String name) {
      try {
        return ((Graph) kryo).classes.find(name);
      } catch (ClassNotFoundException e) {
        throw new Refusal("the receiver has no class " + name + "; add it to its class path");
      }
    }
  }
}
