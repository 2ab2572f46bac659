package org.yuanrong.serialization;

import com.fasterxml.jackson.annotation.JsonIgnoreProperties;
import java.io.Serializable;
import java.lang.annotation.Annotation;
import java.lang.reflect.AnnotatedElement;
import java.lang.reflect.Field;
import java.lang.reflect.Method;
import java.lang.reflect.Modifier;
import java.util.ArrayDeque;
import java.util.ArrayList;
import java.util.Arrays;
import java.util.Collection;
import java.util.EnumMap;
import java.util.HashMap;
import java.util.HashSet;
import java.util.IdentityHashMap;
import java.util.LinkedList;
import java.util.List;
import java.util.Map;
import java.util.PriorityQueue;
import java.util.Set;
import java.util.TreeMap;
import java.util.TreeSet;
import java.util.regex.Pattern;

/** The facts about a class and its superclasses that decide how its objects are serialized. */
final class ClassLayout {
  private static final List<String> HOOKS =
      Arrays.asList("writeObject", "readObject", "writeReplace", "readResolve", "writeExternal");

  /** The annotations with which Jackson omits fields, or runs the program's own conversions. */
  private static final Pattern CUSTOMIZING =
      Pattern.compile(
          "com\\.fasterxml\\.jackson\\..*\\.Json(Ignore|IgnoreType|IncludeProperties|AutoDetect|Value"
              + "|Serialize|Deserialize|BackReference|IdentityInfo)");

  private static final List<Class<?>> PLAIN_CONTAINERS =
      Arrays.asList(
          ArrayList.class,
          LinkedList.class,
          ArrayDeque.class,
          PriorityQueue.class,
          HashSet.class,
          TreeSet.class,
          HashMap.class,
          TreeMap.class,
          EnumMap.class,
          IdentityHashMap.class);

  final Class<?> type;

  /** The instance fields that are not transient. */
  final List<Field> fields = new ArrayList<>();

  final List<Field> transients = new ArrayList<>();

  /** The names of the methods of Java serialization, if the class is {@code Serializable}. */
  final Set<String> hooks = new HashSet<>();

  /** Whether one of these methods is not the JDK's. */
  boolean hasOwnHooks;

  /** Whether some field belongs to the JDK, which reflection may not read. */
  boolean hasJdkFields;

  /** Whether it is an inner or local class. Jackson does not follow such references. */
  boolean hasSyntheticFields;

  /** Whether the class relies on Jackson: by annotations, or to fill transient fields. */
  boolean reliesOnJackson;

  /** A hash of the names and types of the fields. The JDK's own do not count. */
  int fingerprint;

  ClassLayout(Class<?> type) {
    this.type = type;
    boolean exposesTransient = false;
    for (Class<?> c = type; c != null; c = c.getSuperclass()) {
      for (Field field : c.getDeclaredFields()) {
        if (!Modifier.isStatic(field.getModifiers())) {
          add(field);
        }
      }
      for (Method method : c.getDeclaredMethods()) {
        if (isSerializable() && HOOKS.contains(method.getName())) {
          hooks.add(method.getName());
          hasOwnHooks |= !isJdk(c);
        }
        reliesOnJackson |= !isJdk(c) && isCustomized(method);
        exposesTransient |= !isJdk(c) && exposesTransient(method);
      }
      reliesOnJackson |= !isJdk(c) && isCustomized(c);
    }
    reliesOnJackson |= exposesTransient && hooks.isEmpty();
  }

  /** Returns a field's part of the fingerprint. */
  static int hash(String field, String type) {
    int hash = (field + " " + type).hashCode();
    return hash * (hash >>> 15 | 1); // not linear, so that swapped types change the sum
  }

  static boolean isJdk(Class<?> type) {
    ClassLoader loader = type.getClassLoader();
    return loader == null || loader == ClassLoader.getSystemClassLoader().getParent();
  }

  static boolean definesEquals(Class<?> type) {
    try {
      return type.getMethod("equals", Object.class).getDeclaringClass() != Object.class;
    } catch (NoSuchMethodException e) {
      throw new AssertionError(e);
    }
  }

  boolean isSerializable() {
    return Serializable.class.isAssignableFrom(type);
  }

  boolean isContainer() {
    return Map.class.isAssignableFrom(type) || Collection.class.isAssignableFrom(type);
  }

  /** Returns whether it is or extends a collection that no thread may change while it is read. */
  boolean isPlainContainer() {
    return PLAIN_CONTAINERS.stream().anyMatch(plain -> plain.isAssignableFrom(type));
  }

  /** Returns whether it is or extends a collection of the JDK that may be safe for threads. */
  boolean mayBeConcurrent() {
    Class<?> base = type;
    while (!isJdk(base)) {
      base = base.getSuperclass();
    }
    return !isPlainContainer() && (base == type || Serializable.class.isAssignableFrom(base));
  }

  boolean isRecord() {
    return type.getSuperclass() != null
        && type.getSuperclass().getName().equals("java.lang.Record");
  }

  /** Returns a field that Java serialization would drop, or null. */
  Field droppedField() {
    if (isJdk(type) || hooks.contains("writeReplace") || hooks.contains("writeExternal")) {
      return null;
    }
    for (Field field : fields) {
      if (!Serializable.class.isAssignableFrom(field.getDeclaringClass())) {
        return field;
      }
    }
    return null;
  }

  private void add(Field field) {
    boolean isTransient = Modifier.isTransient(field.getModifiers());
    (isTransient ? transients : fields).add(field);
    if (isJdk(field.getDeclaringClass())) {
      hasJdkFields = true;
    } else if (!isTransient) {
      fingerprint += hash(field.getName(), field.getType().getName());
      hasSyntheticFields |= field.isSynthetic();
      reliesOnJackson |= isCustomized(field);
    }
  }

  /** Jackson sends a transient field that has a getter, and any setter may compute one. */
  private boolean exposesTransient(Method method) {
    for (Field field : transients) {
      boolean maySet =
          method.getName().matches("set[A-Z].*") && !Modifier.isFinal(field.getModifiers());
      if (maySet
          || method.getName().replaceFirst("^(get|is)", "").equalsIgnoreCase(field.getName())) {
        return true;
      }
    }
    return false;
  }

  private static boolean isCustomized(AnnotatedElement element) {
    for (Annotation annotation : element.getDeclaredAnnotations()) {
      boolean omitsFields =
          annotation instanceof JsonIgnoreProperties
              && ((JsonIgnoreProperties) annotation).value().length > 0;
      if (omitsFields || CUSTOMIZING.matcher(annotation.annotationType().getName()).matches()) {
        return true;
      }
    }
    return false;
  }
}
