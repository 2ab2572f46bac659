package org.yuanrong.errorcode;

import lombok.Getter;
import lombok.RequiredArgsConstructor;

/** The part of the system that reports an error. */
@Getter
@RequiredArgsConstructor
public enum ModuleCode {
  CORE(10),
  RUNTIME(20),
  RUNTIME_CREATE(21),
  RUNTIME_INVOKE(22),
  RUNTIME_KILL(23),
  DATASYSTEM(30);

  private final int code;

  @Override
  public String toString() {
    return Integer.toString(code);
  }
}
