package org.yuanrong.serialization.strategy;

import com.fasterxml.jackson.core.JsonProcessingException;
import java.nio.ByteBuffer;

/**
 * Turns values of type {@code T} into bytes of type {@code S}, and those of type {@code D} back.
 */
public interface SerializationStrategy<T, S, D> {
  ByteBuffer serialize(T value) throws JsonProcessingException;

  T deserialize(D bytes, Class<T> type) throws Exception;
}
