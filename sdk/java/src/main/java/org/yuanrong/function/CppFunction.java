package org.yuanrong.function;

import org.yuanrong.api.FunctionLanguage;

/** A C++ function by the name that it has in {@code YR_INVOKE}. */
public class CppFunction<R> extends CrossLangFunction<R> {
  private CppFunction(String functionName, Class<R> returnType) {
    super(FunctionLanguage.FUNC_LANG_CPP, "", functionName, returnType);
  }

  public static CppFunction<Object> of(String functionName) {
    return of(functionName, Object.class);
  }

  public static <R> CppFunction<R> of(String functionName, Class<R> returnType) {
    return new CppFunction<>(functionName, returnType);
  }
}
