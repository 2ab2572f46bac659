package org.yuanrong.function;

import lombok.RequiredArgsConstructor;

/** A C++ class to make instances of, by its name. */
@RequiredArgsConstructor(staticName = "of")
public class CppInstanceClass {
  public final String className;
  public final String initFunctionName;
}
