package org.yuanrong.function;

import lombok.RequiredArgsConstructor;

/** A Python class to make instances of, by its name. */
@RequiredArgsConstructor(staticName = "of")
public class PyInstanceClass {
  public final String moduleName;
  public final String className;
}
