package org.yuanrong.serialization;

import java.io.IOException;
import java.util.Arrays;
import java.util.List;
import java.util.Map;
import java.util.SortedMap;
import org.msgpack.core.MessageBufferPacker;
import org.msgpack.core.MessagePack;
import org.msgpack.core.MessageUnpacker;
import org.msgpack.value.ValueType;
import org.yuanrong.jni.Core;
import org.yuanrong.jni.EditionRules;
import org.yuanrong.runtime.Session;

/**
 * The values of {@code YR.kv().write}. Not for programs.
 *
 * <p>A value is MessagePack. If that would lose a class or the names of fields, the rule java-keys
 * appends a {@link JavaForm} as a second value, which C++ and released Java programs ignore.
 */
public final class TypedKeys {
  private TypedKeys() {}

  public static byte[] pack(Object value, Session session) throws IOException {
    byte[] body = Serializer.serialize(value);
    if (JavaForm.tagOf(value) != JavaForm.GRAPH || isPlain(value)) {
      return body;
    }
    if (!session.engine().editionHas(EditionRules.JAVA_KEYS)) {
      Core.editionNotice(
          session.handle(), EditionRules.JAVA_KEYS, "a key got a " + value.getClass().getName());
      return body;
    }
    JavaForm form = new JavaForm(new Object[] {value}, new byte[] {JavaForm.GRAPH}, false);
    if (form.tags[0] == JavaForm.REFUSED) {
      throw new IOException(
          "cannot serialize a " + value.getClass().getName() + ": " + form.reason(0));
    }
    byte[] bytes = form.toBytes();
    try (MessageBufferPacker packer = MessagePack.newDefaultBufferPacker()) {
      packer.addPayload(body).packBinaryHeader(bytes.length).addPayload(bytes);
      return packer.toByteArray();
    }
  }

  public static Object unpack(byte[] bytes, Class<?> type, Session session) throws IOException {
    byte[] form = formIn(bytes);
    if (form == null || !session.engine().editionHas(EditionRules.JAVA_KEYS)) {
      return Serializer.deserialize(bytes, type);
    }
    return JavaFormReader.readStored(form, type == null ? Object.class : type);
  }

  /** Returns null if no form follows the first value. */
  private static byte[] formIn(byte[] bytes) {
    UnsafeAccess.configure();
    try (MessageUnpacker unpacker = MessagePack.newDefaultUnpacker(bytes)) {
      unpacker.skipValue();
      if (!unpacker.hasNext() || unpacker.getNextFormat().getValueType() != ValueType.BINARY) {
        return null;
      }
      int length = unpacker.unpackBinaryHeader();
      int start = (int) unpacker.getTotalReadBytes();
      boolean isForm = length == bytes.length - start && bytes[start] == JavaForm.MAGIC;
      return isForm ? Arrays.copyOfRange(bytes, start, bytes.length) : null;
    } catch (IOException | RuntimeException e) {
      return null; // Jackson says what is wrong with it
    }
  }

  /** Returns whether its MessagePack is read as an equal value, also as an {@code Object}. */
  private static boolean isPlain(Object value) {
    if (value instanceof Long) {
      return (Long) value != ((Long) value).intValue();
    }
    if (JavaForm.tagOf(value) == JavaForm.PLAIN) {
      return true;
    }
    if (!ClassLayout.isJdk(value.getClass()) || value instanceof SortedMap) {
      return false;
    }
    if (value instanceof Map) {
      for (Map.Entry<?, ?> entry : ((Map<?, ?>) value).entrySet()) {
        Object key = entry.getKey();
        if (!(key instanceof String && isPlain(key) && isPlain(entry.getValue()))) {
          return false;
        }
      }
      return true;
    }
    return value instanceof List
        && Arrays.stream(((List<?>) value).toArray()).allMatch(TypedKeys::isPlain);
  }
}
