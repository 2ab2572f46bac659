package org.yuanrong.function;

import lombok.RequiredArgsConstructor;

/** A Go function by its name. */
@RequiredArgsConstructor(staticName = "of")
public class GoFunction<R> {
  public final String functionName;
  public final Class<R> returnType;
  public final int returnNum;

  public static GoFunction<Object> of(String functionName, int returnNum) {
    return of(functionName, Object.class, returnNum);
  }
}
