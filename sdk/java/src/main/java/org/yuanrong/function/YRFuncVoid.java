package org.yuanrong.function;

/** A remote function without a result. */
public interface YRFuncVoid extends YRFunc {}
