package org.yuanrong.serialization.strategy;

import java.nio.ByteBuffer;

/** A buffer is its own serialized form. */
public class ByteBufferSerializationStrategy
    implements SerializationStrategy<ByteBuffer, ByteBuffer, ByteBuffer> {
  @Override
  public ByteBuffer serialize(ByteBuffer value) {
    return value;
  }

  @Override
  public ByteBuffer deserialize(ByteBuffer bytes, Class<ByteBuffer> type) {
    return bytes;
  }
}
