package org.yuanrong.datasystem.stream;

import java.nio.ByteBuffer;

/** Adds elements to a stream. One thread uses it at a time, but any may close it. */
public interface Producer extends AutoCloseable {
  /**
   * Copies the bytes from 0 to the limit. If the stream is full the status is 6: at once, or from
   * 64 KiB on after a minute.
   */
  void send(ByteBuffer element);

  /** Waits up to {@code timeoutMs} for free space. */
  void send(ByteBuffer element, int timeoutMs);

  /** Returns when all that was sent is part of the stream, and on disk if the stream is durable. */
  default void flush() {}

  /** Sends the buffered elements. Later calls, including a second close, fail with status 3009. */
  @Override
  void close();
}
