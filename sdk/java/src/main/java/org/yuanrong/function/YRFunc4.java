package org.yuanrong.function;

/** A remote function with four arguments and a result. */
@FunctionalInterface
public interface YRFunc4<T0, T1, T2, T3, R> extends YRFuncR<R> {
  R apply(T0 t0, T1 t1, T2 t2, T3 t3) throws Exception;
}
