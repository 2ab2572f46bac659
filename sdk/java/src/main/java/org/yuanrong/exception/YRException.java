package org.yuanrong.exception;

import lombok.EqualsAndHashCode;
import lombok.Getter;
import org.yuanrong.errorcode.ErrorCode;
import org.yuanrong.errorcode.ErrorInfo;
import org.yuanrong.errorcode.ModuleCode;

/**
 * Every failure that the SDK reports. If remote Java code threw (code 2002), the cause is what it
 * threw, with the remote stack.
 */
@Getter
@EqualsAndHashCode(callSuper = false)
public class YRException extends Exception {
  private static final long serialVersionUID = 1L;

  private final ErrorCode errorCode;
  private final ModuleCode moduleCode;

  /** The text without the codes. */
  private final String errorMessage;

  public YRException(ErrorInfo error) {
    this(error.getErrorCode(), error.getModuleCode(), error.getErrorMessage());
  }

  public YRException(ErrorCode errorCode, ModuleCode moduleCode, Exception cause) {
    this(errorCode, moduleCode, cause.getMessage(), cause);
  }

  public YRException(ErrorCode errorCode, ModuleCode moduleCode, String message) {
    this(errorCode, moduleCode, message, new Exception(message));
  }

  public YRException(ErrorCode errorCode, ModuleCode moduleCode, String message, Throwable cause) {
    super(
        "ErrorCode: " + errorCode + ", ModuleCode: " + moduleCode + ", ErrMsg: " + message, cause);
    this.errorCode = errorCode;
    this.moduleCode = moduleCode;
    this.errorMessage = message;
  }
}
