package org.yuanrong.function.common;

import lombok.AllArgsConstructor;
import lombok.Getter;
import org.yuanrong.function.runtime.exception.InvokeException;

/** Codes that arise in the caller of a function service. */
@Getter
@AllArgsConstructor
public enum RspErrorCode {
  GET_TIMEOUT_ERROR(133, "no answer in time"),
  USER_STATE_LARGE_ERROR(4003, "the state is too large"),
  USER_STATE_UNDEFINED_ERROR(4005, "there is no state"),
  INVALID_PARAMETER(4040, "invalid parameter"),
  INTERNAL_ERROR(110500, "internal error");

  private final int errorCode;
  private final String desc;

  /** Makes an exception with this code. */
  public InvokeException error(String message) {
    return new InvokeException(errorCode, message);
  }
}
