package org.yuanrong.function;

import lombok.AccessLevel;
import lombok.RequiredArgsConstructor;

/** A method of a C++ instance, by its name. */
@RequiredArgsConstructor(access = AccessLevel.PRIVATE)
public class CppInstanceMethod<R> {
  public final String methodName;
  public final Class<R> returnType;

  public static CppInstanceMethod<Object> of(String methodName) {
    return of(methodName, Object.class);
  }

  public static <R> CppInstanceMethod<R> of(String methodName, Class<R> returnType) {
    return new CppInstanceMethod<>(methodName, returnType);
  }
}
