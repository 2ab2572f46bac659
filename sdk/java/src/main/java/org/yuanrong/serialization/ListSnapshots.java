package org.yuanrong.serialization;

import com.fasterxml.jackson.core.JsonGenerator;
import com.fasterxml.jackson.databind.BeanDescription;
import com.fasterxml.jackson.databind.BeanProperty;
import com.fasterxml.jackson.databind.JavaType;
import com.fasterxml.jackson.databind.JsonMappingException;
import com.fasterxml.jackson.databind.JsonSerializer;
import com.fasterxml.jackson.databind.SerializationConfig;
import com.fasterxml.jackson.databind.SerializerProvider;
import com.fasterxml.jackson.databind.jsontype.TypeSerializer;
import com.fasterxml.jackson.databind.ser.BeanSerializerModifier;
import com.fasterxml.jackson.databind.ser.ContainerSerializer;
import com.fasterxml.jackson.databind.ser.ContextualSerializer;
import com.fasterxml.jackson.databind.ser.impl.IndexedListSerializer;
import com.fasterxml.jackson.databind.ser.impl.IndexedStringListSerializer;
import com.fasterxml.jackson.databind.type.CollectionType;
import java.io.IOException;
import java.util.ArrayList;
import java.util.List;

/**
 * Gives Jackson a copy of each list that it reads by indexes. It would skip or repeat the elements
 * that another thread moves meanwhile.
 */
final class ListSnapshots extends BeanSerializerModifier {
  @Override
  public JsonSerializer<?> modifyCollectionSerializer(
      SerializationConfig config,
      CollectionType type,
      BeanDescription description,
      JsonSerializer<?> serializer) {
    boolean usesIndexes =
        serializer instanceof IndexedListSerializer
            || serializer instanceof IndexedStringListSerializer;
    return usesIndexes ? new Copying(type, serializer) : serializer;
  }

  /** Only a {@code ContainerSerializer} is told of a field's {@code JsonTypeInfo}. */
  private static final class Copying extends ContainerSerializer<List<?>>
      implements ContextualSerializer {
    private final JavaType type;
    private final JsonSerializer<List<?>> inner;

    @SuppressWarnings("unchecked")
    Copying(JavaType type, JsonSerializer<?> inner) {
      super(type);
      this.type = type;
      this.inner = (JsonSerializer<List<?>>) inner;
    }

    @Override
    public void serialize(List<?> list, JsonGenerator out, SerializerProvider provider)
        throws IOException {
      // In a list that is safe for threads, the toArray of the constructor is atomic.
      boolean isPlain = list.getClass() == ArrayList.class;
      inner.serialize(isPlain ? Snapshots.copy(list) : new ArrayList<>(list), out, provider);
    }

    /** The ID of the type has to be that of the original. */
    @Override
    public void serializeWithType(
        List<?> list, JsonGenerator out, SerializerProvider provider, TypeSerializer types)
        throws IOException {
      inner.serializeWithType(list, out, provider, types);
    }

    @Override
    public JsonSerializer<?> createContextual(SerializerProvider provider, BeanProperty property)
        throws JsonMappingException {
      return new Copying(type, provider.handlePrimaryContextualization(inner, property));
    }

    @Override
    protected ContainerSerializer<?> _withValueTypeSerializer(TypeSerializer types) {
      return inner instanceof ContainerSerializer
          ? new Copying(type, ((ContainerSerializer<?>) inner).withValueTypeSerializer(types))
          : this;
    }

    @Override
    public JavaType getContentType() {
      return type.getContentType();
    }

    @Override
    public JsonSerializer<?> getContentSerializer() {
      return null; // not known in advance
    }

    @Override
    public boolean hasSingleElement(List<?> list) {
      return list.size() == 1;
    }

    @Override
    public boolean isEmpty(SerializerProvider provider, List<?> list) {
      return list.isEmpty();
    }
  }
}
