package org.yuanrong.datasystem;

/**
 * A replicated key may be lost with its nodes (status 2900). Write it again, or call {@code
 * KVClient.acceptLoss}.
 */
public class KeyLostException extends DataSystemException {
  private static final long serialVersionUID = 1;

  public KeyLostException(int errorCode, String message) {
    super(errorCode, message);
  }
}
