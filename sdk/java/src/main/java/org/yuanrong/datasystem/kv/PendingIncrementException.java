package org.yuanrong.datasystem.kv;

import org.yuanrong.datasystem.DataSystemException;
import org.yuanrong.jni.DataSystem;
import org.yuanrong.jni.NativeObject;

/** An increment got no response, so it was applied once or not at all. */
public final class PendingIncrementException extends DataSystemException {
  private static final long serialVersionUID = 1;

  private final transient KVClient client; // an unreachable client would be closed
  private final transient NativeObject increment;

  PendingIncrementException(DataSystemException failure, KVClient client, NativeObject increment) {
    super(failure.getErrorCode(), failure.getMessage());
    this.client = client;
    this.increment = increment;
  }

  /**
   * Repeats the increment so that it counts once in all, and returns its sum.
   *
   * @throws PendingIncrementException if the outcome is still unknown
   */
  public long retry() {
    if (increment == null) {
      throw DataSystem.invalid(
          "only the process that sent an increment can repeat it; read the key");
    }
    try {
      return DataSystem.retryIncrement(increment);
    } catch (DataSystemException e) {
      throw new PendingIncrementException(e, client, increment);
    }
  }
}
