package org.yuanrong.function;

/** A remote function with three arguments and a result. */
@FunctionalInterface
public interface YRFunc3<T0, T1, T2, R> extends YRFuncR<R> {
  R apply(T0 t0, T1 t1, T2 t2) throws Exception;
}
