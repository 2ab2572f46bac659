package org.yuanrong.stream;

import java.util.List;
import lombok.EqualsAndHashCode;
import org.yuanrong.exception.YRException;
import org.yuanrong.jni.Endpoints;
import org.yuanrong.jni.NativeObject;

/** The consumer that {@code YR.subscribe} makes. It is closed when it is garbage collected. */
@EqualsAndHashCode
public class ConsumerImpl implements Consumer {
  private static final String CLOSED = "Consumer has been closed";

  private final long number;
  @EqualsAndHashCode.Exclude private final NativeObject consumer;

  public ConsumerImpl(long number) {
    this.number = number;
    consumer = new NativeObject(number);
  }

  @Override
  public List<Element> receive(long expectNum, int timeoutMs) throws YRException {
    Streams.checkOpen(consumer, CLOSED);
    return Streams.call(
        () ->
            Endpoints.receive(
                consumer, Endpoints.expected(expectNum), timeoutMs, false, Element::new));
  }

  @Override
  public List<Element> receive(int timeoutMs) throws YRException {
    Streams.checkOpen(consumer, CLOSED);
    return Streams.call(() -> Endpoints.receive(consumer, 0, timeoutMs, false, Element::new));
  }

  @Override
  public void ack(long elementId) throws YRException {
    Streams.checkOpen(consumer, CLOSED);
    Streams.run(() -> Endpoints.ack(consumer, elementId));
  }

  @Override
  public void close() throws YRException {
    Streams.checkOpen(consumer, CLOSED);
    Streams.run(() -> consumer.release(() -> Endpoints.closeConsumer(consumer)));
  }

  /** Declared for programs that call it. It is empty, so the JVM runs no finalizer. */
  @Override
  protected void finalize() {}
}
