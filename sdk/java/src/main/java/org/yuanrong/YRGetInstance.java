package org.yuanrong;

import org.yuanrong.call.CppInstanceCreator;
import org.yuanrong.call.InstanceCreator;
import org.yuanrong.function.CppInstanceClass;
import org.yuanrong.function.YRFunc0;
import org.yuanrong.function.YRFunc1;
import org.yuanrong.function.YRFunc2;
import org.yuanrong.function.YRFunc3;
import org.yuanrong.function.YRFunc4;
import org.yuanrong.function.YRFunc5;

/**
 * Finds named instances. Like {@code instance} with a name, each makes the instance at {@code
 * invoke} if there is none.
 */
public class YRGetInstance {
  public static <A> InstanceCreator<A> getInstance(YRFunc0<A> func, String name) {
    return new InstanceCreator<>(func, name, namespace());
  }

  public static <A> InstanceCreator<A> getInstance(YRFunc0<A> func, String name, String nameSpace) {
    return new InstanceCreator<>(func, name, nameSpace);
  }

  public static <T0, A> InstanceCreator<A> getInstance(YRFunc1<T0, A> func, String name) {
    return new InstanceCreator<>(func, name, namespace());
  }

  public static <T0, A> InstanceCreator<A> getInstance(
      YRFunc1<T0, A> func, String name, String nameSpace) {
    return new InstanceCreator<>(func, name, nameSpace);
  }

  public static <T0, T1, A> InstanceCreator<A> getInstance(YRFunc2<T0, T1, A> func, String name) {
    return new InstanceCreator<>(func, name, namespace());
  }

  public static <T0, T1, A> InstanceCreator<A> getInstance(
      YRFunc2<T0, T1, A> func, String name, String nameSpace) {
    return new InstanceCreator<>(func, name, nameSpace);
  }

  public static <T0, T1, T2, A> InstanceCreator<A> getInstance(
      YRFunc3<T0, T1, T2, A> func, String name) {
    return new InstanceCreator<>(func, name, namespace());
  }

  public static <T0, T1, T2, A> InstanceCreator<A> getInstance(
      YRFunc3<T0, T1, T2, A> func, String name, String nameSpace) {
    return new InstanceCreator<>(func, name, nameSpace);
  }

  public static <T0, T1, T2, T3, A> InstanceCreator<A> getInstance(
      YRFunc4<T0, T1, T2, T3, A> func, String name) {
    return new InstanceCreator<>(func, name, namespace());
  }

  public static <T0, T1, T2, T3, A> InstanceCreator<A> getInstance(
      YRFunc4<T0, T1, T2, T3, A> func, String name, String nameSpace) {
    return new InstanceCreator<>(func, name, nameSpace);
  }

  public static <T0, T1, T2, T3, T4, A> InstanceCreator<A> getInstance(
      YRFunc5<T0, T1, T2, T3, T4, A> func, String name) {
    return new InstanceCreator<>(func, name, namespace());
  }

  public static <T0, T1, T2, T3, T4, A> InstanceCreator<A> getInstance(
      YRFunc5<T0, T1, T2, T3, T4, A> func, String name, String nameSpace) {
    return new InstanceCreator<>(func, name, nameSpace);
  }

  public static CppInstanceCreator getCppInstance(CppInstanceClass type, String name) {
    return new CppInstanceCreator(type, name, namespace());
  }

  public static CppInstanceCreator getCppInstance(
      CppInstanceClass type, String name, String nameSpace) {
    return new CppInstanceCreator(type, name, nameSpace);
  }

  static String namespace() {
    return ConfigManager.getInstance().getNs();
  }
}
