package org.yuanrong.exception;

import lombok.Getter;
import lombok.Setter;

/** A failure of native code, for programs to throw; the SDK does not. */
@Getter
@Setter
public class JNIException extends Exception {
  private static final long serialVersionUID = 1L;

  private FuncErrorCode errorCode;

  public JNIException(Exception cause) {
    super(cause.getMessage(), cause);
  }

  public JNIException(FuncErrorCode errorCode) {
    super(errorCode.getDesc());
    this.errorCode = errorCode;
  }

  public JNIException(String message) {
    super(message);
  }
}
