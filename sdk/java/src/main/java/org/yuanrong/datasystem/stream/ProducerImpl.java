package org.yuanrong.datasystem.stream;

import java.nio.ByteBuffer;
import org.yuanrong.datasystem.DataSystemException;
import org.yuanrong.jni.DataSystem;
import org.yuanrong.jni.Endpoints;
import org.yuanrong.jni.NativeObject;
import org.yuanrong.jni.Views;

/** The producer that {@link StreamClient} makes. It is closed when it is garbage collected. */
public class ProducerImpl implements Producer {
  private final NativeObject producer;

  ProducerImpl(long number) {
    producer = new NativeObject(number);
  }

  @Override
  public void send(ByteBuffer element) {
    Endpoints.send(producer, Views.source(element), element.limit());
  }

  @Override
  public void send(ByteBuffer element, int timeoutMs) {
    Endpoints.sendWithin(producer, Views.source(element), element.limit(), timeoutMs);
  }

  @Override
  public void flush() {
    Endpoints.flush(producer);
  }

  @Override
  public void close() {
    if (!producer.release(() -> Endpoints.closeProducer(producer))) {
      throw new DataSystemException(DataSystem.ALREADY_CLOSED, "the producer has been closed");
    }
  }
}
