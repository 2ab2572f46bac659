package org.yuanrong.function.runtime.exception;

import lombok.Getter;
import lombok.Setter;

/** A call of a function service has failed. */
@Getter
@Setter
public class InvokeException extends RuntimeException {
  private static final long serialVersionUID = 1;

  private int errorCode;
  private String message;

  public InvokeException(int errorCode) {
    this(errorCode, "");
  }

  public InvokeException(int errorCode, String message) {
    this(errorCode, message, null);
  }

  public InvokeException(int errorCode, String message, Throwable cause) {
    super(message, cause);
    this.errorCode = errorCode;
    this.message = message;
  }

  @Override
  public String toString() {
    return "{\"code\":\"" + errorCode + "\", \"message\":\"" + message + "\"}";
  }
}
