package org.yuanrong.function;

import lombok.RequiredArgsConstructor;

/** A Python function by its name: {@code PyFunction.of("shop.prices", "total", int.class)}. */
@RequiredArgsConstructor(staticName = "of")
public class PyFunction<R> {
  public final String moduleName;
  public final String functionName;
  public final Class<R> returnType;

  public static PyFunction<Object> of(String moduleName, String functionName) {
    return of(moduleName, functionName, Object.class);
  }
}
