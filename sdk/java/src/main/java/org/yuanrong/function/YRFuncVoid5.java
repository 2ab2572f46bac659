package org.yuanrong.function;

/** A remote function with five arguments and no result. */
@FunctionalInterface
public interface YRFuncVoid5<T0, T1, T2, T3, T4> extends YRFuncVoid {
  void apply(T0 t0, T1 t1, T2 t2, T3 t3, T4 t4) throws Exception;
}
