package org.yuanrong.function;

import lombok.AccessLevel;
import lombok.RequiredArgsConstructor;

/** A method of a Go instance, by its name. */
@RequiredArgsConstructor(access = AccessLevel.PRIVATE)
public class GoInstanceMethod<R> {
  public final String methodName;
  public final Class<R> returnType;

  public static GoInstanceMethod<Object> of(String methodName) {
    return of(methodName, Object.class);
  }

  public static <R> GoInstanceMethod<R> of(String methodName, Class<R> returnType) {
    return new GoInstanceMethod<>(methodName, returnType);
  }

  public static GoInstanceMethod<Object> of(String methodName, int returnNum) {
    return of(methodName);
  }

  public static <R> GoInstanceMethod<R> of(String methodName, Class<R> returnType, int returnNum) {
    return of(methodName, returnType);
  }
}
