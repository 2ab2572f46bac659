package org.yuanrong.serialization;

import com.esotericsoftware.kryo.kryo5.Kryo;
import com.esotericsoftware.kryo.kryo5.Serializer;
import com.esotericsoftware.kryo.kryo5.io.Input;
import com.esotericsoftware.kryo.kryo5.io.Output;
import java.lang.reflect.Constructor;
import java.lang.reflect.Field;
import java.util.ArrayList;
import java.util.Comparator;
import java.util.List;
import java.util.Objects;

/**
 * Writes a record's fields, and checks what its constructor makes of them. Kryo's own serializer
 * trusts the accessors and the constructor, either of which may convert a component.
 */
final class RecordSerializer extends Serializer<Object> {
  /** In the order of the constructor's parameters. */
  private final List<Field> components;

  /** The order of writing, which stays the same if a build reorders the components. */
  final List<Field> byName;

  private final Constructor<?> constructor;

  RecordSerializer(ClassLayout layout) {
    components = layout.fields;
    components.forEach(field -> field.setAccessible(true));
    byName = new ArrayList<>(components);
    byName.sort(Comparator.comparing(Field::getName));
    try {
      constructor =
          layout.type.getDeclaredConstructor(
              components.stream().map(Field::getType).toArray(Class<?>[]::new));
    } catch (NoSuchMethodException e) {
      throw Refusal.of(e);
    }
    constructor.setAccessible(true);
  }

  @Override
  public void write(Kryo kryo, Output out, Object record) {
    for (Field field : byName) {
      kryo.writeClassAndObject(out, valueOf(field, record));
    }
  }

  @Override
  public Object read(Kryo kryo, Input in, Class<?> type) {
    Object[] values = new Object[components.size()];
    for (Field field : byName) {
      values[components.indexOf(field)] = kryo.readClassAndObject(in);
    }
    return construct((Graph) kryo, values);
  }

  Object construct(Graph graph, Object[] values) {
    try {
      Object record = constructor.newInstance(values);
      graph.check(() -> requireUnchanged(record, values));
      return record;
    } catch (ReflectiveOperationException e) {
      throw Refusal.of(e);
    }
  }

  private void requireUnchanged(Object record, Object[] values) {
    for (int i = 0; i < values.length; i++) {
      if (differs(values[i], valueOf(components.get(i), record))) {
        throw new Refusal(
            Refusal.Fallback.NONE,
            "the constructor of "
                + record.getClass().getName()
                + " changes its component "
                + components.get(i).getName()
                + " each time it runs; convert or copy it in a factory method instead");
      }
    }
  }

  static Object valueOf(Field field, Object owner) {
    try {
      return field.get(owner);
    } catch (IllegalAccessException e) {
      throw Refusal.of(e);
    }
  }

  /** A defensive copy of an object without {@code equals} does not count as a change. */
  private static boolean differs(Object sent, Object kept) {
    if (Objects.deepEquals(sent, kept)) {
      return false;
    }
    if (sent == null || kept == null || kept.getClass().isArray()) {
      return true;
    }
    return ClassLayout.definesEquals(kept.getClass());
  }
}
