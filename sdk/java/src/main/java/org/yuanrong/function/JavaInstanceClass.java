package org.yuanrong.function;

import lombok.RequiredArgsConstructor;

/** A Java class to make instances of, by its name. */
@RequiredArgsConstructor(staticName = "of")
public class JavaInstanceClass {
  public final String className;
}
