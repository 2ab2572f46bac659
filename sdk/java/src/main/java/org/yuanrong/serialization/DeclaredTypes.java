package org.yuanrong.serialization;

import java.lang.reflect.GenericArrayType;
import java.lang.reflect.ParameterizedType;
import java.lang.reflect.Type;
import java.lang.reflect.TypeVariable;
import java.lang.reflect.WildcardType;
import java.util.Collection;
import java.util.Map;
import java.util.Optional;
import org.yuanrong.runtime.Members;

/** Compares a received value with the type that its receiver declares. */
final class DeclaredTypes {
  private DeclaredTypes() {}

  /** Returns whether a value has a type, including the elements of the JDK's containers. */
  static boolean fits(Object value, Type type) {
    if (value == null || !Members.boxed(erase(type)).isInstance(value)) {
      return value == null;
    }
    if (type instanceof WildcardType) {
      return fits(value, ((WildcardType) type).getUpperBounds()[0]);
    }
    if (!(type instanceof ParameterizedType) || !ClassLayout.isJdk(erase(type))) {
      return true;
    }
    Type[] arguments = ((ParameterizedType) type).getActualTypeArguments();
    if (value instanceof Map && arguments.length == 2) {
      Map<?, ?> map = (Map<?, ?>) value;
      return allFit(map.keySet(), arguments[0]) && allFit(map.values(), arguments[1]);
    }
    if (value instanceof Optional) {
      return fits(((Optional<?>) value).orElse(null), arguments[0]);
    }
    return !(value instanceof Collection) || allFit((Collection<?>) value, arguments[0]);
  }

  /** Returns whether a type is {@code Object}, or has it as an element, as {@code List<?>} does. */
  static boolean mentionsObject(Type type) {
    if (type instanceof WildcardType) {
      return mentionsObject(((WildcardType) type).getUpperBounds()[0]);
    }
    if (type instanceof ParameterizedType) {
      for (Type argument : ((ParameterizedType) type).getActualTypeArguments()) {
        if (mentionsObject(argument)) {
          return true;
        }
      }
    }
    return type == Object.class || type == Object[].class;
  }

  static Class<?> erase(Type type) {
    if (type instanceof Class) {
      return (Class<?>) type;
    }
    if (type instanceof ParameterizedType) {
      return erase(((ParameterizedType) type).getRawType());
    }
    if (type instanceof WildcardType) {
      return erase(((WildcardType) type).getUpperBounds()[0]);
    }
    if (type instanceof TypeVariable) {
      return erase(((TypeVariable<?>) type).getBounds()[0]);
    }
    return type instanceof GenericArrayType ? Object[].class : Object.class;
  }

  private static boolean allFit(Collection<?> values, Type type) {
    for (Object value : values) {
      if (!fits(value, type)) {
        return false;
      }
    }
    return true;
  }
}
