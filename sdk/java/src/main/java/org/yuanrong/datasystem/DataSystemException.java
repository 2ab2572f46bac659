package org.yuanrong.datasystem;

/** A call of the data system has failed. The message is {@code code: [NAME], msg: [TEXT]}. */
public class DataSystemException extends RuntimeException {
  private static final long serialVersionUID = 1;

  private final int errorCode;

  public DataSystemException(String message) {
    this(-1, message);
  }

  public DataSystemException(String message, Throwable cause) {
    this(-1, message, cause);
  }

  public DataSystemException(int errorCode, String message, Throwable cause) {
    super(message, cause);
    this.errorCode = errorCode;
  }

  public DataSystemException(int errorCode, String message) {
    super(message);
    this.errorCode = errorCode;
  }

  /**
   * Returns the status, such as 2 (invalid), 3 (not found) or 6 (out of memory); -1 if it is
   * unknown.
   */
  public int getErrorCode() {
    return errorCode;
  }
}
