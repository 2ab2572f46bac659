package org.yuanrong.datasystem.stream;

import java.math.BigInteger;
import java.util.List;
import org.yuanrong.jni.Endpoints;
import org.yuanrong.jni.NativeObject;

/** The consumer that {@link StreamClient} makes. It is closed when it is garbage collected. */
public class ConsumerImpl implements Consumer {
  private final NativeObject consumer;

  ConsumerImpl(long number) {
    consumer = new NativeObject(number);
  }

  @Override
  public List<Element> receive(long expectNum, int timeoutMs) {
    return Endpoints.receive(
        consumer, Endpoints.expected(expectNum), timeoutMs, true, Element::new);
  }

  @Override
  public List<Element> receive(int timeoutMs) {
    return Endpoints.receive(consumer, 0, timeoutMs, true, Element::new);
  }

  @Override
  public void ack(long elementId) {
    Endpoints.ack(consumer, elementId);
  }

  @Override
  public void getStatisticsMessage(StatisticsMessage statistics) {
    long[] numbers = Endpoints.statistics(consumer);
    statistics.setTotalElements(BigInteger.valueOf(numbers[0]));
    statistics.setNotProcessedElements(BigInteger.valueOf(numbers[1]));
  }

  @Override
  public void close() {
    consumer.release(() -> Endpoints.closeConsumer(consumer));
  }
}
