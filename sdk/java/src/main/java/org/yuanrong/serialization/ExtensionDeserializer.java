package org.yuanrong.serialization;

import com.fasterxml.jackson.core.JsonParser;
import com.fasterxml.jackson.core.JsonToken;
import com.fasterxml.jackson.databind.DeserializationContext;
import com.fasterxml.jackson.databind.JsonDeserializer;
import java.io.IOException;
import lombok.RequiredArgsConstructor;

/** Takes what the parser has made of a MessagePack extension. */
@RequiredArgsConstructor
class ExtensionDeserializer<T> extends JsonDeserializer<T> {
  private final Class<T> type;

  @Override
  public T deserialize(JsonParser parser, DeserializationContext context) throws IOException {
    Object value =
        parser.hasToken(JsonToken.VALUE_EMBEDDED_OBJECT) ? parser.getEmbeddedObject() : null;
    return type.cast(type.isInstance(value) ? value : context.handleUnexpectedToken(type, parser));
  }
}
