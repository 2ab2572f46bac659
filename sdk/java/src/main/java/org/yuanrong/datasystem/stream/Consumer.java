package org.yuanrong.datasystem.stream;

import java.util.List;

/** Receives the elements of a subscription. One thread uses it at a time, but any may close it. */
public interface Consumer extends AutoCloseable {
  /** The same class, for programs that name it as a member. */
  class StatisticsMessage extends org.yuanrong.datasystem.stream.StatisticsMessage {}

  /** Returns {@code expectNum} elements, or those that are there after {@code timeoutMs}. */
  List<Element> receive(long expectNum, int timeoutMs);

  /** Waits up to {@code timeoutMs} for one element, and returns all that are there. */
  List<Element> receive(int timeoutMs);

  /** Gives up this element and all before it, which makes room in the stream. */
  void ack(long elementId);

  /** Fills {@code statistics}. */
  void getStatisticsMessage(org.yuanrong.datasystem.stream.StatisticsMessage statistics);

  /** Ends the subscription. A second time does nothing. */
  @Override
  void close();
}
