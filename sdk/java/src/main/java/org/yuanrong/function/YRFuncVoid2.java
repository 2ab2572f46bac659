package org.yuanrong.function;

/** A remote function with two arguments and no result. */
@FunctionalInterface
public interface YRFuncVoid2<T0, T1> extends YRFuncVoid {
  void apply(T0 t0, T1 t1) throws Exception;
}
