package org.yuanrong.function;

import lombok.AccessLevel;
import lombok.RequiredArgsConstructor;
import org.yuanrong.api.FunctionLanguage;

/** A function by its name, whose code the caller need not have. */
@RequiredArgsConstructor(access = AccessLevel.PROTECTED)
public class CrossLangFunction<R> {
  public final FunctionLanguage language;
  public final String className;
  public final String functionName;
  public final Class<R> returnType;
}
