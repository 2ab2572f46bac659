package org.yuanrong.datasystem.stream;

import java.math.BigInteger;
import java.util.List;
import lombok.Data;

/** Receives the elements of a subscription. One thread uses it at a time, but any may close it. */
public interface Consumer extends AutoCloseable {
  /** The progress of a consumer. Both numbers are 0 before its first receive. */
  @Data
  class StatisticsMessage {
    /** The id of the stream's newest element. */
    private BigInteger totalElements = BigInteger.ZERO;

    /** The number of unacknowledged elements. */
    private BigInteger notProcessedElements = BigInteger.ZERO;
  }

  /** Returns {@code expectNum} elements, or those that are there after {@code timeoutMs}. */
  List<Element> receive(long expectNum, int timeoutMs);

  /** Waits up to {@code timeoutMs} for one element, and returns all that are there. */
  List<Element> receive(int timeoutMs);

  /** Acknowledges this element and all earlier elements, which frees space in the stream. */
  void ack(long elementId);

  /** Fills {@code statistics}. */
  void getStatisticsMessage(StatisticsMessage statistics);

  /** Ends the subscription. A second call does nothing. */
  @Override
  void close();
}
