package org.yuanrong.stream;

import org.yuanrong.exception.YRException;

/**
 * Adds elements to a stream. One thread uses it at a time, but any may close it. After that calls
 * are error 3003.
 */
public interface Producer extends AutoCloseable {
  /**
   * Copies an element. If the stream is full the error is 4202: at once, or from 64 KiB on after a
   * minute.
   */
  void send(Element element) throws YRException;

  /** Waits up to {@code timeoutMs} for free space. */
  void send(Element element, int timeoutMs) throws YRException;

  /** Returns when all that was sent is part of the stream, and on disk if the stream is durable. */
  default void flush() throws YRException {}

  @Override
  void close() throws YRException;
}
