package org.yuanrong.exception;

/** A failure of a call, for programs to throw; the SDK does not. */
public class PosixCallException extends Exception {
  private static final long serialVersionUID = 1L;

  public PosixCallException(String message) {
    super(message);
  }
}
