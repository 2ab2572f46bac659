package org.yuanrong.datasystem;

/**
 * A lock was lost before its release (status 2901), so somebody else may have held it meanwhile.
 */
public class LockLostException extends DataSystemException {
  private static final long serialVersionUID = 1;

  public LockLostException(int errorCode, String message) {
    super(errorCode, message);
  }
}
