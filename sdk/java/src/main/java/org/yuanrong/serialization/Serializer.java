package org.yuanrong.serialization;

import com.fasterxml.jackson.annotation.JsonAutoDetect;
import com.fasterxml.jackson.annotation.PropertyAccessor;
import com.fasterxml.jackson.core.JsonProcessingException;
import com.fasterxml.jackson.databind.ObjectMapper;
import com.fasterxml.jackson.databind.module.SimpleModule;
import java.io.IOException;
import java.io.OutputStream;
import java.lang.reflect.Type;
import java.time.Instant;
import java.util.HashSet;
import java.util.Set;
import org.msgpack.core.ExtensionTypeHeader;
import org.msgpack.core.MessagePack;
import org.msgpack.jackson.dataformat.ExtensionTypeCustomDeserializers;
import org.msgpack.jackson.dataformat.JsonArrayFormat;
import org.msgpack.jackson.dataformat.MessagePackFactory;
import org.msgpack.jackson.dataformat.TimestampExtensionModule;
import org.yuanrong.runtime.client.ObjectRef;
import org.yuanrong.runtime.client.TypedRef;

/**
 * Values as MessagePack, through Jackson. A bean is the array of its fields in their order, as in
 * C++.
 */
public class Serializer {
  /** The IDs of the references in what this thread last gave to {@link #serialize}. */
  public static final ThreadLocal<Set<String>> CONTAINED_OBJECT_IDS =
      ThreadLocal.withInitial(HashSet::new);

  /** The MessagePack extension of a reference. */
  static final byte REFERENCE = 1;

  private static final Coercions READER = new Coercions(Serializer::newMapper);
  private static final ObjectMapper MAPPER = READER.strict;

  public static byte[] serialize(Object value) throws JsonProcessingException {
    CONTAINED_OBJECT_IDS.get().clear();
    return MAPPER.writeValueAsBytes(value);
  }

  public static Object deserialize(byte[] bytes, Class<?> type) throws IOException {
    return read(bytes, 0, bytes.length, type == null ? Object.class : type);
  }

  /** Writes a value, and tells the encoder of the references in it. */
  static void write(Object value, Encoder encoder, OutputStream out) throws IOException {
    MAPPER.writer().withAttribute(Encoder.class, encoder).writeValue(out, value);
  }

  static Object read(byte[] bytes, int offset, int size, Type type) throws IOException {
    try {
      return READER.read(mapper -> mapper.createParser(bytes, offset, size), type);
    } catch (RuntimeException e) { // how the MessagePack parser reports bad input
      throw new IOException(e.toString(), e);
    }
  }

  private static ObjectMapper newMapper() {
    UnsafeAccess.configure();
    ExtensionTypeCustomDeserializers extensions = new ExtensionTypeCustomDeserializers();
    extensions.addCustomDeser(REFERENCE, ObjectRef::received);
    extensions.addCustomDeser(TimestampExtensionModule.EXT_TYPE, Serializer::readInstant);
    // Buffers that are kept per thread would keep the last value alive, and forbid nested use.
    MessagePackFactory factory =
        new MessagePackFactory(new MessagePack.PackerConfig().withBufferSize(512))
            .setReuseResourceInGenerator(false)
            .setReuseResourceInParser(false)
            .setSupportIntegerKeys(true)
            .setExtTypeCustomDesers(extensions);
    SimpleModule types =
        new SimpleModule()
            .setDeserializerModifier(new BeansFromMaps())
            .setSerializerModifier(new ListSnapshots())
            .addSerializer(ObjectRef.class, new ObjectRefSerializer())
            .addDeserializer(ObjectRef.class, new ObjectRefDeserializer())
            .addDeserializer(TypedRef.class, new ExtensionDeserializer<>(TypedRef.class))
            .addDeserializer(Instant.class, new ExtensionDeserializer<>(Instant.class));
    return new ObjectMapper(factory)
        .setAnnotationIntrospector(new JsonArrayFormat())
        .setVisibility(PropertyAccessor.FIELD, JsonAutoDetect.Visibility.ANY)
        .registerModules(TimestampExtensionModule.INSTANCE, types);
  }

  private static Instant readInstant(byte[] payload) throws IOException {
    return MessagePack.newDefaultUnpacker(payload)
        .unpackTimestamp(
            new ExtensionTypeHeader(TimestampExtensionModule.EXT_TYPE, payload.length));
  }
}
