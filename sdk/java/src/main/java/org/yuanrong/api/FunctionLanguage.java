package org.yuanrong.api;

/** The language of a function that is called by name. */
public enum FunctionLanguage {
  FUNC_LANG_CPP,
  FUNC_LANG_JAVA
}
