package org.yuanrong.function;

/** A remote function with three arguments and no result. */
@FunctionalInterface
public interface YRFuncVoid3<T0, T1, T2> extends YRFuncVoid {
  void apply(T0 t0, T1 t1, T2 t2) throws Exception;
}
