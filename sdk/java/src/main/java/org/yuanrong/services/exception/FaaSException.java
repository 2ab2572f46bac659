package org.yuanrong.services.exception;

/** An exception that handlers may throw, like any other. */
public class FaaSException extends Exception {
  private static final long serialVersionUID = 1;

  public FaaSException(String message) {
    super(message);
  }

  public FaaSException(String message, Throwable cause) {
    super(message, cause);
  }
}
