package org.yuanrong.function;

/** A remote function with four arguments and no result. */
@FunctionalInterface
public interface YRFuncVoid4<T0, T1, T2, T3> extends YRFuncVoid {
  void apply(T0 t0, T1 t1, T2 t2, T3 t3) throws Exception;
}
