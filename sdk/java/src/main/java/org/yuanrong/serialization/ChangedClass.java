package org.yuanrong.serialization;

import com.esotericsoftware.kryo.kryo5.io.Input;
import java.lang.reflect.Array;
import java.lang.reflect.Constructor;
import java.lang.reflect.Field;
import java.lang.reflect.Method;
import java.util.LinkedHashMap;
import java.util.Map;
import lombok.RequiredArgsConstructor;

/**
 * Reads a stored object whose class had other fields. Values go to the fields of their names, after
 * the class's {@code yrConvert} has seen them. A value that no field can take is a refusal.
 */
@RequiredArgsConstructor
final class ChangedClass {
  private static final String CONVERT = "yrConvert";
  private static final String ADVICE = "static void " + CONVERT + "(Map<String, Object> fields)";

  private final Graph graph;
  private final ClassLayout layout;
  private final FieldList stored;

  Object read(Input in) throws ReflectiveOperationException {
    Constructor<?> defaults = layout.isRecord() ? null : constructorWithoutArguments();
    Object object = null;
    if (!layout.isRecord()) {
      object = defaults == null ? graph.newInstance(layout.type) : defaults.newInstance();
      graph.reference(object);
    }
    Map<String, Object> values = readValues(in);
    convert(values);
    Object[] components = new Object[layout.fields.size()];
    for (int i = 0; i < components.length; i++) {
      Field field = layout.fields.get(i);
      if (values.containsKey(field.getName())) {
        components[i] = checked(field, values.remove(field.getName()));
        if (object != null) {
          field.setAccessible(true);
          field.set(object, components[i]);
        }
      } else if (object == null) {
        components[i] = Array.get(Array.newInstance(field.getType(), 1), 0);
      } else if (defaults == null) {
        throw refusal(
            field.getName(), "is new; add a constructor without arguments, or set it in " + ADVICE);
      }
    }
    if (!values.isEmpty()) {
      throw refusal(
          String.join(", ", values.keySet()), "no longer exists; move or remove it in " + ADVICE);
    }
    return object == null ? new RecordSerializer(layout).construct(graph, components) : object;
  }

  private Map<String, Object> readValues(Input in) {
    if (layout.fields.stream().map(Field::getName).distinct().count() < layout.fields.size()) {
      throw new Refusal(layout.type.getName() + " has changed, and has two fields of one name");
    }
    Map<String, Object> values = new LinkedHashMap<>();
    for (FieldList.Entry entry : stored.entries) {
      if (values.containsKey(entry.name)) {
        throw refusal(entry.name, "was stored twice, because a superclass had it too");
      }
      try {
        values.put(entry.name, entry.isExact ? readExact(in, entry) : graph.readClassAndObject(in));
      } catch (ClassNotFoundException e) {
        throw refusal(entry.name, "was a " + entry.type + "; keep that class");
      } catch (RuntimeException e) {
        throw refusal(entry.name, "cannot be read: " + Refusal.of(e).getMessage());
      }
    }
    return values;
  }

  /** Reads what Kryo's FieldSerializer writes for a primitive or final type. */
  private Object readExact(Input in, FieldList.Entry entry) throws ClassNotFoundException {
    switch (entry.type) {
      case "boolean":
        return in.readBoolean();
      case "byte":
        return in.readByte();
      case "char":
        return in.readChar();
      case "short":
        return in.readShort();
      case "int":
        return in.readVarInt(false);
      case "long":
        return in.readVarLong(false);
      case "float":
        return in.readFloat();
      case "double":
        return in.readDouble();
      default:
        return graph.readObjectOrNull(in, graph.classes.find(entry.type));
    }
  }

  private void convert(Map<String, Object> values) throws ReflectiveOperationException {
    for (Class<?> c = layout.type; c != null; c = c.getSuperclass()) {
      try {
        Method method = c.getDeclaredMethod(CONVERT, Map.class);
        method.setAccessible(true);
        method.invoke(null, values);
        return;
      } catch (NoSuchMethodException ignored) {
        // A superclass may have it.
      }
    }
  }

  private Object checked(Field field, Object value) {
    boolean fits =
        value == null
            ? !field.getType().isPrimitive()
            : DeclaredTypes.fits(value, field.getGenericType());
    if (!fits) {
      throw refusal(
          field.getName(),
          String.format(
              "is now a %s, which its stored %s is not; convert it in %s",
              field.getGenericType().getTypeName(),
              value == null ? "null" : value.getClass().getTypeName(),
              ADVICE));
    }
    return value;
  }

  private Constructor<?> constructorWithoutArguments() {
    try {
      Constructor<?> constructor = layout.type.getDeclaredConstructor();
      constructor.setAccessible(true);
      return constructor;
    } catch (NoSuchMethodException e) {
      return null;
    }
  }

  private Refusal refusal(String field, String what) {
    return new Refusal("the field " + field + " of " + layout.type.getName() + " " + what);
  }
}
