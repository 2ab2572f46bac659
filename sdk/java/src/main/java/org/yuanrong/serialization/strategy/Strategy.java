package org.yuanrong.serialization.strategy;

import java.io.IOException;
import java.nio.ByteBuffer;
import java.util.ArrayList;
import java.util.List;
import org.yuanrong.errorcode.ErrorCode;
import org.yuanrong.errorcode.ModuleCode;
import org.yuanrong.exception.YRException;
import org.yuanrong.runtime.client.ObjectRef;
import org.yuanrong.serialization.Serializer;

/**
 * Serializes as {@code YR.put} and {@code YR.get} do, for programs that keep the bytes themselves.
 */
@SuppressWarnings("rawtypes") // programs are written against the raw type
public class Strategy {
  public static final GeneralSerializationStrategy GENERAL_SERIALIZATION_STRATEGY =
      new GeneralSerializationStrategy();
  public static final ByteBufferSerializationStrategy BUFFER_SERIALIZATION_STRATEGY =
      new ByteBufferSerializationStrategy();

  public static SerializationStrategy selectSerializationStrategy(Object value) {
    return value instanceof ByteBuffer
        ? BUFFER_SERIALIZATION_STRATEGY
        : GENERAL_SERIALIZATION_STRATEGY;
  }

  public static SerializationStrategy selectDeserializationStrategy(ObjectRef ref) {
    return ref.isByteBuffer() ? BUFFER_SERIALIZATION_STRATEGY : GENERAL_SERIALIZATION_STRATEGY;
  }

  /** Reads each value as its reference says, or throws 4005. Null stays null. */
  public static List<Object> getObjects(List<byte[]> values, List<ObjectRef> refs)
      throws YRException {
    List<Object> objects = new ArrayList<>();
    if (values == null) {
      return objects;
    }
    for (byte[] bytes : values) {
      objects.add(bytes == null ? null : read(bytes, refs.get(objects.size())));
    }
    return objects;
  }

  private static Object read(byte[] bytes, ObjectRef ref) throws YRException {
    try {
      return ref.isByteBuffer()
          ? ByteBuffer.wrap(bytes)
          : Serializer.deserialize(bytes, ref.getType());
    } catch (IOException e) {
      throw new YRException(ErrorCode.ERR_GET_OPERATION_FAILED, ModuleCode.RUNTIME, e);
    }
  }
}
