package org.yuanrong.exception;

/** A handler cannot be found or made. */
public class HandlerNotAvailableException extends Exception {
  private static final long serialVersionUID = 1L;

  public HandlerNotAvailableException(Exception cause) {
    super(cause == null ? null : cause.getMessage(), cause);
  }
}
