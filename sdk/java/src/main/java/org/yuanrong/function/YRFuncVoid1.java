package org.yuanrong.function;

/** A remote function with one argument and no result. */
@FunctionalInterface
public interface YRFuncVoid1<T0> extends YRFuncVoid {
  void apply(T0 t0) throws Exception;
}
