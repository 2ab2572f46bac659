package org.yuanrong.runtime;

import java.lang.invoke.MethodType;
import java.lang.reflect.Executable;
import java.lang.reflect.Method;
import java.lang.reflect.Modifier;
import java.util.ArrayList;
import java.util.Collections;
import java.util.List;
import java.util.Map;
import java.util.TreeMap;

/** Finds methods and constructors by name and JVM descriptor. Not for programs. */
public final class Members {
  private Members() {}

  /**
   * Returns the member with this descriptor, or without a descriptor all public overloads, in the
   * same order on every JVM. Constructors are called {@code <init>}, or nothing.
   */
  public static List<Executable> find(Class<?> type, String name, String descriptor) {
    boolean constructor = name.isEmpty() || name.equals("<init>");
    List<Executable> all = new ArrayList<>();
    if (constructor) {
      Collections.addAll(
          all, descriptor.isEmpty() ? type.getConstructors() : type.getDeclaredConstructors());
    } else {
      Collections.addAll(all, type.getMethods());
      for (Class<?> c = type; c != null && !descriptor.isEmpty(); c = c.getSuperclass()) {
        Collections.addAll(all, c.getDeclaredMethods());
      }
    }
    Map<String, Executable> found = new TreeMap<>();
    for (Executable member : all) {
      if (constructor || member.getName().equals(name)) {
        String own = descriptorOf(member);
        if (descriptor.isEmpty() || descriptor.equals(own)) {
          found.putIfAbsent(member.isSynthetic() ? "~" + own : own, member);
        } // bridges last
      }
    }
    return new ArrayList<>(found.values());
  }

  /** Returns the class of the objects that a variable of this type takes. */
  public static Class<?> boxed(Class<?> type) {
    return type.isPrimitive() ? MethodType.methodType(type).wrap().returnType() : type;
  }

  /** Returns whether it is a method that needs an object. */
  public static boolean hasReceiver(Executable member) {
    return member instanceof Method && !Modifier.isStatic(member.getModifiers());
  }

  private static String descriptorOf(Executable member) {
    Class<?> result = member instanceof Method ? ((Method) member).getReturnType() : void.class;
    return MethodType.methodType(result, member.getParameterTypes()).toMethodDescriptorString();
  }
}
