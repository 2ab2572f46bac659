package org.yuanrong.exception;

import lombok.AllArgsConstructor;
import lombok.Data;
import lombok.EqualsAndHashCode;
import org.yuanrong.errorcode.ErrorCode;
import org.yuanrong.errorcode.ModuleCode;

/** A failure of a gauge or a counter. */
@Data
@AllArgsConstructor
@EqualsAndHashCode(callSuper = false)
public class LibRuntimeException extends Exception {
  private static final long serialVersionUID = 1L;

  private ErrorCode errorCode;
  private ModuleCode moduleCode;
  private String message;

  public LibRuntimeException(String message) {
    this(ErrorCode.ERR_PARAM_INVALID, ModuleCode.RUNTIME, message);
  }
}
