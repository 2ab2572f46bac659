package org.yuanrong;

import org.yuanrong.call.CppFunctionHandler;
import org.yuanrong.call.CppInstanceCreator;
import org.yuanrong.call.FunctionHandler;
import org.yuanrong.call.GoFunctionHandler;
import org.yuanrong.call.GoInstanceCreator;
import org.yuanrong.call.InstanceCreator;
import org.yuanrong.call.JavaFunctionHandler;
import org.yuanrong.call.JavaInstanceCreator;
import org.yuanrong.call.PyFunctionHandler;
import org.yuanrong.call.PyInstanceCreator;
import org.yuanrong.call.VoidFunctionHandler;
import org.yuanrong.function.CppFunction;
import org.yuanrong.function.CppInstanceClass;
import org.yuanrong.function.GoFunction;
import org.yuanrong.function.GoInstanceClass;
import org.yuanrong.function.JavaFunction;
import org.yuanrong.function.JavaInstanceClass;
import org.yuanrong.function.PyFunction;
import org.yuanrong.function.PyInstanceClass;
import org.yuanrong.function.YRFunc0;
import org.yuanrong.function.YRFunc1;
import org.yuanrong.function.YRFunc2;
import org.yuanrong.function.YRFunc3;
import org.yuanrong.function.YRFunc4;
import org.yuanrong.function.YRFunc5;
import org.yuanrong.function.YRFuncVoid0;
import org.yuanrong.function.YRFuncVoid1;
import org.yuanrong.function.YRFuncVoid2;
import org.yuanrong.function.YRFuncVoid3;
import org.yuanrong.function.YRFuncVoid4;
import org.yuanrong.function.YRFuncVoid5;

/**
 * Says what is to run: {@code function} for a call without state, {@code instance} for an object
 * with a process of its own. Nothing happens before {@code invoke}.
 *
 * <p>A reference to an overloaded method needs a cast: {@code YR.instance((YRFunc1<Integer,
 * Counter>) Counter::new)}.
 */
public class YRCall extends YRGetInstance {
  public static <R> FunctionHandler<R> function(YRFunc0<R> func) {
    return new FunctionHandler<>(func);
  }

  public static <T0, R> FunctionHandler<R> function(YRFunc1<T0, R> func) {
    return new FunctionHandler<>(func);
  }

  public static <T0, T1, R> FunctionHandler<R> function(YRFunc2<T0, T1, R> func) {
    return new FunctionHandler<>(func);
  }

  public static <T0, T1, T2, R> FunctionHandler<R> function(YRFunc3<T0, T1, T2, R> func) {
    return new FunctionHandler<>(func);
  }

  public static <T0, T1, T2, T3, R> FunctionHandler<R> function(YRFunc4<T0, T1, T2, T3, R> func) {
    return new FunctionHandler<>(func);
  }

  public static <T0, T1, T2, T3, T4, R> FunctionHandler<R> function(
      YRFunc5<T0, T1, T2, T3, T4, R> func) {
    return new FunctionHandler<>(func);
  }

  public static VoidFunctionHandler function(YRFuncVoid0 func) {
    return new VoidFunctionHandler(func);
  }

  public static <T0> VoidFunctionHandler function(YRFuncVoid1<T0> func) {
    return new VoidFunctionHandler(func);
  }

  public static <T0, T1> VoidFunctionHandler function(YRFuncVoid2<T0, T1> func) {
    return new VoidFunctionHandler(func);
  }

  public static <T0, T1, T2> VoidFunctionHandler function(YRFuncVoid3<T0, T1, T2> func) {
    return new VoidFunctionHandler(func);
  }

  public static <T0, T1, T2, T3> VoidFunctionHandler function(YRFuncVoid4<T0, T1, T2, T3> func) {
    return new VoidFunctionHandler(func);
  }

  public static <T0, T1, T2, T3, T4> VoidFunctionHandler function(
      YRFuncVoid5<T0, T1, T2, T3, T4> func) {
    return new VoidFunctionHandler(func);
  }

  public static <R> JavaFunctionHandler<R> function(JavaFunction<R> function) {
    return new JavaFunctionHandler<>(function);
  }

  public static <R> CppFunctionHandler<R> function(CppFunction<R> function) {
    return new CppFunctionHandler<>(function);
  }

  public static <R> GoFunctionHandler<R> function(GoFunction<R> function) {
    return new GoFunctionHandler<>(function);
  }

  public static <R> PyFunctionHandler<R> function(PyFunction<R> function) {
    return new PyFunctionHandler<>(function);
  }

  public static <A> InstanceCreator<A> instance(YRFunc0<A> func) {
    return new InstanceCreator<>(func);
  }

  public static <A> InstanceCreator<A> instance(YRFunc0<A> func, String name) {
    return new InstanceCreator<>(func, name, namespace());
  }

  public static <A> InstanceCreator<A> instance(YRFunc0<A> func, String name, String nameSpace) {
    return new InstanceCreator<>(func, name, nameSpace);
  }

  public static <T0, A> InstanceCreator<A> instance(YRFunc1<T0, A> func) {
    return new InstanceCreator<>(func);
  }

  public static <T0, A> InstanceCreator<A> instance(YRFunc1<T0, A> func, String name) {
    return new InstanceCreator<>(func, name, namespace());
  }

  public static <T0, A> InstanceCreator<A> instance(
      YRFunc1<T0, A> func, String name, String nameSpace) {
    return new InstanceCreator<>(func, name, nameSpace);
  }

  public static <T0, T1, A> InstanceCreator<A> instance(YRFunc2<T0, T1, A> func) {
    return new InstanceCreator<>(func);
  }

  public static <T0, T1, A> InstanceCreator<A> instance(YRFunc2<T0, T1, A> func, String name) {
    return new InstanceCreator<>(func, name, namespace());
  }

  public static <T0, T1, A> InstanceCreator<A> instance(
      YRFunc2<T0, T1, A> func, String name, String nameSpace) {
    return new InstanceCreator<>(func, name, nameSpace);
  }

  public static <T0, T1, T2, A> InstanceCreator<A> instance(YRFunc3<T0, T1, T2, A> func) {
    return new InstanceCreator<>(func);
  }

  public static <T0, T1, T2, A> InstanceCreator<A> instance(
      YRFunc3<T0, T1, T2, A> func, String name) {
    return new InstanceCreator<>(func, name, namespace());
  }

  public static <T0, T1, T2, A> InstanceCreator<A> instance(
      YRFunc3<T0, T1, T2, A> func, String name, String nameSpace) {
    return new InstanceCreator<>(func, name, nameSpace);
  }

  public static <T0, T1, T2, T3, A> InstanceCreator<A> instance(YRFunc4<T0, T1, T2, T3, A> func) {
    return new InstanceCreator<>(func);
  }

  public static <T0, T1, T2, T3, A> InstanceCreator<A> instance(
      YRFunc4<T0, T1, T2, T3, A> func, String name) {
    return new InstanceCreator<>(func, name, namespace());
  }

  public static <T0, T1, T2, T3, A> InstanceCreator<A> instance(
      YRFunc4<T0, T1, T2, T3, A> func, String name, String nameSpace) {
    return new InstanceCreator<>(func, name, nameSpace);
  }

  public static <T0, T1, T2, T3, T4, A> InstanceCreator<A> instance(
      YRFunc5<T0, T1, T2, T3, T4, A> func) {
    return new InstanceCreator<>(func);
  }

  public static <T0, T1, T2, T3, T4, A> InstanceCreator<A> instance(
      YRFunc5<T0, T1, T2, T3, T4, A> func, String name) {
    return new InstanceCreator<>(func, name, namespace());
  }

  public static <T0, T1, T2, T3, T4, A> InstanceCreator<A> instance(
      YRFunc5<T0, T1, T2, T3, T4, A> func, String name, String nameSpace) {
    return new InstanceCreator<>(func, name, nameSpace);
  }

  public static JavaInstanceCreator instance(JavaInstanceClass type) {
    return new JavaInstanceCreator(type);
  }

  public static JavaInstanceCreator instance(JavaInstanceClass type, String name) {
    return new JavaInstanceCreator(type, name, namespace());
  }

  public static JavaInstanceCreator instance(
      JavaInstanceClass type, String name, String nameSpace) {
    return new JavaInstanceCreator(type, name, nameSpace);
  }

  public static CppInstanceCreator instance(CppInstanceClass type) {
    return new CppInstanceCreator(type);
  }

  public static CppInstanceCreator instance(CppInstanceClass type, String name) {
    return new CppInstanceCreator(type, name, namespace());
  }

  public static CppInstanceCreator instance(CppInstanceClass type, String name, String nameSpace) {
    return new CppInstanceCreator(type, name, nameSpace);
  }

  public static GoInstanceCreator instance(GoInstanceClass type) {
    return new GoInstanceCreator(type);
  }

  public static GoInstanceCreator instance(GoInstanceClass type, String name) {
    return new GoInstanceCreator(type, name, namespace());
  }

  public static GoInstanceCreator instance(GoInstanceClass type, String name, String nameSpace) {
    return new GoInstanceCreator(type, name, nameSpace);
  }

  public static PyInstanceCreator instance(PyInstanceClass type) {
    return new PyInstanceCreator(type);
  }

  public static PyInstanceCreator instance(PyInstanceClass type, String name) {
    return new PyInstanceCreator(type, name, namespace());
  }

  public static PyInstanceCreator instance(PyInstanceClass type, String name, String nameSpace) {
    return new PyInstanceCreator(type, name, nameSpace);
  }
}
