package org.yuanrong.serialization;

import com.esotericsoftware.kryo.kryo5.Kryo;
import com.esotericsoftware.kryo.kryo5.Serializer;
import com.esotericsoftware.kryo.kryo5.io.Input;
import com.esotericsoftware.kryo.kryo5.io.Output;
import com.esotericsoftware.kryo.kryo5.serializers.ClosureSerializer;
import com.esotericsoftware.kryo.kryo5.serializers.DefaultSerializers;
import com.esotericsoftware.kryo.kryo5.serializers.FieldSerializer;
import com.esotericsoftware.kryo.kryo5.serializers.MapSerializer;
import java.io.IOException;
import java.lang.reflect.Array;
import java.lang.reflect.Constructor;
import java.lang.reflect.Field;
import java.lang.reflect.Modifier;
import java.math.BigDecimal;
import java.math.BigInteger;
import java.nio.ByteBuffer;
import java.nio.ByteOrder;
import java.nio.charset.StandardCharsets;
import java.time.Duration;
import java.time.Instant;
import java.time.LocalDate;
import java.time.LocalDateTime;
import java.time.LocalTime;
import java.util.ArrayDeque;
import java.util.ArrayList;
import java.util.Arrays;
import java.util.Comparator;
import java.util.Date;
import java.util.HashMap;
import java.util.HashSet;
import java.util.LinkedHashMap;
import java.util.LinkedHashSet;
import java.util.LinkedList;
import java.util.List;
import java.util.Map;
import java.util.Objects;
import java.util.Optional;
import java.util.OptionalDouble;
import java.util.OptionalInt;
import java.util.OptionalLong;
import java.util.UUID;
import java.util.concurrent.ConcurrentHashMap;
import java.util.regex.Pattern;
import org.yuanrong.call.InstanceHandler;
import org.yuanrong.runtime.client.ObjectRef;

/**
 * Chooses the serializer of a class. Kryo's own choice is not used in general: it drops the fields
 * of a collection's subclass, ignores {@code writeObject}, and needs access to the JDK's fields.
 */
final class GraphSerializers {
  /** The classes that Kryo restores exactly. Their subclasses do not count. */
  private static final List<Class<?>> EXACT =
      Arrays.asList(
          ArrayList.class,
          LinkedList.class,
          ArrayDeque.class,
          HashSet.class,
          LinkedHashSet.class,
          HashMap.class,
          ConcurrentHashMap.class,
          BigInteger.class,
          BigDecimal.class,
          Date.class,
          Instant.class,
          Duration.class,
          LocalDate.class,
          LocalTime.class,
          LocalDateTime.class,
          Optional.class,
          OptionalInt.class,
          OptionalLong.class,
          OptionalDouble.class);

  /** These would replace themselves by other classes, so their hooks are ignored. */
  private static final Pattern JSON_TREES =
      Pattern.compile("com.fasterxml.jackson.databind.node.|com.google.gson.internal.Lazily");

  private GraphSerializers() {}

  static boolean kryoIsExact(Class<?> type) {
    // Gson's map would replace itself by a LinkedHashMap.
    return type.isArray()
        || EXACT.contains(type)
        || type.getName().equals("com.google.gson.internal.LinkedTreeMap");
  }

  static boolean isHandle(Class<?> type) {
    return InstanceHandler.class.getSuperclass().isAssignableFrom(type);
  }

  static Serializer<?> choose(Graph graph, ClassLayout layout) {
    Class<?> type = layout.type;
    if (ObjectRef.class.isAssignableFrom(type)) {
      return new References();
    }
    if (isHandle(type)) {
      return new Handles();
    }
    if (ByteBuffer.class.isAssignableFrom(type)) {
      return new Buffers();
    }
    if (type == LinkedHashMap.class) {
      return new LinkedMaps();
    }
    if (type == UUID.class) {
      return new DefaultSerializers.UUIDSerializer();
    }
    boolean hasHooks = !layout.hooks.isEmpty() && !JSON_TREES.matcher(type.getName()).lookingAt();
    boolean isClosed = layout.hasJdkFields || ClassLayout.isJdk(type) && type != Object.class;
    if (hasHooks || isClosed || type == ClosureSerializer.Closure.class) {
      return new JdkSerializer(layout);
    }
    return layout.isRecord() ? new RecordSerializer(layout) : new Fields(graph, layout);
  }

  /** Writes fields. A constructor runs only to give transient fields their initial values. */
  private static final class Fields extends FieldSerializer<Object> {
    private Constructor<?> constructor;

    /** Null unless {@code equals} may depend on transient fields. */
    private ClassLayout compared;

    /** Transient fields that nothing would restore. */
    private final List<Field> unrestored = new ArrayList<>();

    Fields(Graph graph, ClassLayout layout) {
      super(graph, layout.type, withSyntheticFields());
      // In a cycle, an object is hashed before it is complete. So its simple fields come first.
      Arrays.sort(
          getFields(), Comparator.comparing(field -> !isSimple(field.getField().getType())));
      if (layout.transients.isEmpty()) {
        return;
      }
      layout.fields.forEach(field -> field.setAccessible(true));
      layout.transients.forEach(field -> field.setAccessible(true));
      compared = ClassLayout.definesEquals(layout.type) ? layout : null;
      try {
        constructor = layout.type.getDeclaredConstructor();
        constructor.setAccessible(true);
      } catch (NoSuchMethodException e) {
        if (!layout.isSerializable()) { // a Serializable class expects them to be cleared
          unrestored.addAll(layout.transients);
        }
      }
    }

    @Override
    public void write(Kryo kryo, Output out, Object value) {
      for (Field field : unrestored) {
        Object cleared = Array.get(Array.newInstance(field.getType(), 1), 0);
        if (!Objects.equals(cleared, RecordSerializer.valueOf(field, value))) {
          throw new Refusal(
              "the transient field "
                  + field.getName()
                  + " of "
                  + getType().getName()
                  + " would be lost;"
                  + " add a constructor without arguments, or implement Serializable");
        }
      }
      if (compared != null) {
        Object copy = create(kryo, null, compared.type);
        if (!equalsAfterCopying(compared.fields, value, copy)
            && equalsAfterCopying(compared.transients, value, copy)) {
          throw new Refusal(
              "a "
                  + getType().getName()
                  + " would not arrive equal without its transient fields; remove that modifier");
        }
      }
      super.write(kryo, out, value);
    }

    private static boolean equalsAfterCopying(List<Field> fields, Object value, Object copy) {
      try {
        for (Field field : fields) {
          field.set(copy, field.get(value));
        }
        return value.equals(copy);
      } catch (IllegalAccessException e) {
        throw Refusal.of(e);
      }
    }

    @Override
    protected Object create(Kryo kryo, Input in, Class<?> type) {
      try {
        return constructor == null ? kryo.newInstance(type) : constructor.newInstance();
      } catch (ReflectiveOperationException e) {
        throw Refusal.of(e);
      }
    }

    private static boolean isSimple(Class<?> type) {
      boolean finalInJdk = ClassLayout.isJdk(type) && Modifier.isFinal(type.getModifiers());
      return type.isEnum() || finalInJdk && !type.isArray() && type != Optional.class;
    }

    private static FieldSerializerConfig withSyntheticFields() {
      FieldSerializerConfig config = new FieldSerializerConfig();
      config.setIgnoreSyntheticFields(false);
      return config;
    }
  }

  /** Keeps whether a map is in the order of access, which only an experiment can tell. */
  private static final class LinkedMaps extends MapSerializer<Map<Object, Object>> {
    @Override
    @SuppressWarnings("unchecked")
    protected void writeHeader(Kryo kryo, Output out, Map<Object, Object> snapshot) {
      Object map = ((Snapshots.Entries<?, ?>) snapshot).original;
      Map<Object, Object> probe = (Map<Object, Object>) ((LinkedHashMap<?, ?>) map).clone();
      probe.clear();
      probe.put(false, null);
      probe.put(true, null);
      probe.get(false);
      out.writeBoolean((Boolean) probe.keySet().iterator().next());
    }

    @Override
    protected Map<Object, Object> create(
        Kryo kryo, Input in, Class<? extends Map<Object, Object>> type, int size) {
      return new LinkedHashMap<>(16, 0.75f, in.readBoolean());
    }
  }

  private static final class References extends Serializer<ObjectRef> {
    @Override
    public void write(Kryo kryo, Output out, ObjectRef ref) {
      ((Graph) kryo).written.refs.add(ref);
      out.writeString(ref.getObjId());
    }

    @Override
    public ObjectRef read(Kryo kryo, Input in, Class<? extends ObjectRef> type) {
      return type.cast(ObjectRef.received(in.readString().getBytes(StandardCharsets.UTF_8)));
    }
  }

  /** Uses the form of all languages, which has the ID that other processes know. */
  private static final class Handles extends Serializer<Object> {
    @Override
    public void write(Kryo kryo, Output out, Object handle) {
      try {
        writeSized(out, org.yuanrong.serialization.Serializer.serialize(handle));
      } catch (IOException e) {
        throw Refusal.of(e);
      }
    }

    @Override
    public Object read(Kryo kryo, Input in, Class<?> type) {
      try {
        return org.yuanrong.serialization.Serializer.deserialize(readSized(in), type);
      } catch (IOException e) {
        throw Refusal.of(e);
      }
    }
  }

  /** Writes the remaining bytes, which are what makes buffers equal, and the byte order. */
  private static final class Buffers extends Serializer<ByteBuffer> {
    @Override
    public void write(Kryo kryo, Output out, ByteBuffer buffer) {
      byte[] bytes = new byte[buffer.remaining()];
      buffer.duplicate().get(bytes);
      writeSized(out, bytes);
      out.writeBoolean(buffer.order() == ByteOrder.BIG_ENDIAN);
    }

    @Override
    public ByteBuffer read(Kryo kryo, Input in, Class<? extends ByteBuffer> type) {
      return ByteBuffer.wrap(readSized(in))
          .order(in.readBoolean() ? ByteOrder.BIG_ENDIAN : ByteOrder.LITTLE_ENDIAN);
    }
  }

  static void writeSized(Output out, byte[] bytes) {
    out.writeVarInt(bytes.length, true);
    out.writeBytes(bytes);
  }

  static byte[] readSized(Input in) {
    return in.readBytes(in.readVarInt(true));
  }
}
