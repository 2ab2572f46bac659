package org.yuanrong.serialization.strategy;

import com.fasterxml.jackson.core.JsonProcessingException;
import java.io.IOException;
import java.nio.ByteBuffer;
import org.yuanrong.exception.YRException;
import org.yuanrong.serialization.Serializer;

/** {@link Serializer} over buffers. */
public class GeneralSerializationStrategy
    implements SerializationStrategy<Object, ByteBuffer, ByteBuffer> {
  @Override
  public ByteBuffer serialize(Object value) throws JsonProcessingException {
    return ByteBuffer.wrap(Serializer.serialize(value));
  }

  @Override
  public Object deserialize(ByteBuffer bytes, Class<Object> type) throws IOException, YRException {
    byte[] copy = new byte[bytes.remaining()];
    bytes.duplicate().get(copy);
    return Serializer.deserialize(copy, type);
  }
}
