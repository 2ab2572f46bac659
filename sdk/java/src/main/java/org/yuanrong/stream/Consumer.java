package org.yuanrong.stream;

import java.util.List;
import org.yuanrong.exception.YRException;

/**
 * Receives the elements of a subscription. One thread uses it at a time, but any may close it.
 * After that calls are error 3003.
 */
public interface Consumer extends AutoCloseable {
  /** Returns {@code expectNum} elements, or those that are there after {@code timeoutMs}. */
  List<Element> receive(long expectNum, int timeoutMs) throws YRException;

  /** Waits up to {@code timeoutMs} for one element, and returns all that are there. */
  List<Element> receive(int timeoutMs) throws YRException;

  /** Acknowledges this element and all earlier elements, which frees space in the stream. */
  void ack(long elementId) throws YRException;

  @Override
  void close() throws YRException;
}
