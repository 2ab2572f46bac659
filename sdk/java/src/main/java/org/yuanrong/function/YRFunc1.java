package org.yuanrong.function;

/** A remote function with one argument and a result. */
@FunctionalInterface
public interface YRFunc1<T0, R> extends YRFuncR<R> {
  R apply(T0 t0) throws Exception;
}
