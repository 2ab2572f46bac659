package org.yuanrong.exception;

/** Carries a {@link YRException} through an interface that declares none, such as an iterator. */
public class UncheckedYRException extends RuntimeException {
  private static final long serialVersionUID = 1L;

  public UncheckedYRException(YRException cause) {
    super(cause.getMessage(), cause);
  }

  @Override
  public synchronized YRException getCause() {
    return (YRException) super.getCause();
  }
}
