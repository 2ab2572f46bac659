package org.yuanrong.function;

/** A remote function with a result. */
public interface YRFuncR<R> extends YRFunc {}
