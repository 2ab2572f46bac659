package org.yuanrong.function;

import lombok.AccessLevel;
import lombok.RequiredArgsConstructor;

/** A method of a Python instance, by its name. */
@RequiredArgsConstructor(access = AccessLevel.PRIVATE)
public class PyInstanceMethod<R> {
  public final String methodName;
  public final Class<R> returnType;

  public static PyInstanceMethod<Object> of(String methodName) {
    return of(methodName, Object.class);
  }

  public static <R> PyInstanceMethod<R> of(String methodName, Class<R> returnType) {
    return new PyInstanceMethod<>(methodName, returnType);
  }
}
