package org.yuanrong.stream;

import java.nio.ByteBuffer;
import lombok.EqualsAndHashCode;
import org.yuanrong.datasystem.DataSystemException;
import org.yuanrong.exception.YRException;
import org.yuanrong.jni.Endpoints;
import org.yuanrong.jni.NativeObject;
import org.yuanrong.jni.Views;
import org.yuanrong.runtime.Errors;

/** The producer that {@code YR.createProducer} makes. It is closed when it is garbage collected. */
@EqualsAndHashCode
public class ProducerImpl implements Producer {
  private static final String CLOSED = "Producer or Consumer has been closed";

  private final long number;
  @EqualsAndHashCode.Exclude private final NativeObject producer;

  public ProducerImpl(long number) {
    this.number = number;
    producer = new NativeObject(number);
  }

  @Override
  public void send(Element element) throws YRException {
    ByteBuffer buffer = bufferOf(element);
    try {
      Endpoints.send(producer, Views.source(buffer), buffer.limit());
    } catch (DataSystemException e) {
      throw Streams.error(e);
    }
  }

  @Override
  public void send(Element element, int timeoutMs) throws YRException {
    ByteBuffer buffer = bufferOf(element);
    Streams.run(
        () -> Endpoints.sendWithin(producer, Views.source(buffer), buffer.limit(), timeoutMs));
  }

  @Override
  public void flush() throws YRException {
    Streams.checkOpen(producer, CLOSED);
    Streams.run(() -> Endpoints.flush(producer));
  }

  @Override
  public void close() throws YRException {
    Streams.checkOpen(producer, CLOSED);
    Streams.run(() -> producer.release(() -> Endpoints.closeProducer(producer)));
  }

  private ByteBuffer bufferOf(Element element) throws YRException {
    Streams.checkOpen(producer, CLOSED);
    if (element == null) {
      throw Errors.invalid("the element cannot be null");
    }
    return element.getBuffer();
  }

  /** Declared for programs that call it. It is empty, so the JVM runs no finalizer. */
  @Override
  protected void finalize() {}
}
