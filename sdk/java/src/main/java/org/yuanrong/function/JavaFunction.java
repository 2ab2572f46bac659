package org.yuanrong.function;

import org.yuanrong.api.FunctionLanguage;

/** A static Java method by its name: {@code JavaFunction.of("shop.Prices", "total", int.class)}. */
public class JavaFunction<R> extends CrossLangFunction<R> {
  private JavaFunction(String className, String functionName, Class<R> returnType) {
    super(FunctionLanguage.FUNC_LANG_JAVA, className, functionName, returnType);
  }

  public static JavaFunction<Object> of(String className, String functionName) {
    return of(className, functionName, Object.class);
  }

  public static <R> JavaFunction<R> of(String className, String functionName, Class<R> returnType) {
    return new JavaFunction<>(className, functionName, returnType);
  }
}
