package org.yuanrong.datasystem.kv;

import org.yuanrong.datasystem.DataSystemException;
import org.yuanrong.jni.DataSystem;
import org.yuanrong.jni.NativeObject;

/** A conditional write got no response, so it was applied once or not at all. */
public final class PendingWriteException extends DataSystemException {
  private static final long serialVersionUID = 1;

  private final transient KVClient client; // an unreachable client would be closed
  private final transient NativeObject write;

  PendingWriteException(DataSystemException failure, KVClient client, NativeObject write) {
    super(failure.getErrorCode(), failure.getMessage());
    this.client = client;
    this.write = write;
  }

  /**
   * Repeats the write so that it is applied at most once in all, and returns whether it was.
   *
   * @throws PendingWriteException if the outcome is still unknown
   */
  public boolean retry() {
    if (write == null) {
      throw DataSystem.invalid("only the process that sent a write can repeat it; read the key");
    }
    try {
      return DataSystem.retryWrite(write);
    } catch (DataSystemException e) {
      throw new PendingWriteException(e, client, write);
    }
  }
}
