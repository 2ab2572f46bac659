package org.yuanrong.function;

import lombok.AccessLevel;
import lombok.RequiredArgsConstructor;

/** A method of a Java instance, by its name. */
@RequiredArgsConstructor(access = AccessLevel.PRIVATE)
public class JavaInstanceMethod<R> {
  public final String methodName;
  public final Class<R> returnType;

  public static JavaInstanceMethod<Object> of(String methodName) {
    return of(methodName, Object.class);
  }

  public static <R> JavaInstanceMethod<R> of(String methodName, Class<R> returnType) {
    return new JavaInstanceMethod<>(methodName, returnType);
  }
}
