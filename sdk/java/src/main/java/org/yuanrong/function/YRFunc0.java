package org.yuanrong.function;

/** A remote function with no arguments and a result. */
@FunctionalInterface
public interface YRFunc0<R> extends YRFuncR<R> {
  R apply() throws Exception;
}
