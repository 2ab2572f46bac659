package org.yuanrong.function;

/** A remote function with no arguments and no result. */
@FunctionalInterface
public interface YRFuncVoid0 extends YRFuncVoid {
  void apply() throws Exception;
}
