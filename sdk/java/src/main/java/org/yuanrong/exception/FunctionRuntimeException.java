package org.yuanrong.exception;

import lombok.AllArgsConstructor;
import lombok.Data;
import lombok.EqualsAndHashCode;
import lombok.NoArgsConstructor;

/** A failure of a function, for programs to throw; the SDK does not. */
@Data
@NoArgsConstructor
@AllArgsConstructor
@EqualsAndHashCode(callSuper = false)
public class FunctionRuntimeException extends Exception {
  private static final long serialVersionUID = 1L;

  private String message;
  private Throwable cause;

  public FunctionRuntimeException(String message) {
    this(message, null);
  }

  public FunctionRuntimeException(Throwable cause) {
    this(cause.getMessage(), cause);
  }
}
