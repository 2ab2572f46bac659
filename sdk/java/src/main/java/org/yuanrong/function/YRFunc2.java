package org.yuanrong.function;

/** A remote function with two arguments and a result. */
@FunctionalInterface
public interface YRFunc2<T0, T1, R> extends YRFuncR<R> {
  R apply(T0 t0, T1 t1) throws Exception;
}
