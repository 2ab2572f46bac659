package org.yuanrong.function;

import lombok.RequiredArgsConstructor;

/** A Go class to make instances of, by its name. */
@RequiredArgsConstructor(staticName = "of")
public class GoInstanceClass {
  public final String className;
}
