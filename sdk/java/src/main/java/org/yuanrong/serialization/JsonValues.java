package org.yuanrong.serialization;

import com.fasterxml.jackson.annotation.JsonAutoDetect;
import com.fasterxml.jackson.annotation.PropertyAccessor;
import com.fasterxml.jackson.core.JsonGenerator;
import com.fasterxml.jackson.core.JsonParser;
import com.fasterxml.jackson.core.json.JsonReadFeature;
import com.fasterxml.jackson.databind.DeserializationContext;
import com.fasterxml.jackson.databind.DeserializationFeature;
import com.fasterxml.jackson.databind.JsonDeserializer;
import com.fasterxml.jackson.databind.JsonSerializer;
import com.fasterxml.jackson.databind.ObjectMapper;
import com.fasterxml.jackson.databind.SerializerProvider;
import com.fasterxml.jackson.databind.module.SimpleModule;
import java.io.IOException;
import java.lang.reflect.Type;
import java.math.BigDecimal;
import java.time.Duration;
import java.time.Instant;
import java.time.LocalDate;
import java.time.LocalDateTime;
import java.time.LocalTime;
import java.time.OffsetDateTime;
import java.time.ZoneOffset;
import java.time.format.DateTimeFormatter;
import java.util.function.Function;
import org.yuanrong.errorcode.ErrorCode;
import org.yuanrong.errorcode.ModuleCode;
import org.yuanrong.exception.YRException;
import org.yuanrong.runtime.Errors;

/**
 * Values as the JSON of Python's tasks and actors: objects by their fields' names. Not for
 * programs.
 */
public final class JsonValues {
  private static final Coercions READER = new Coercions(JsonValues::newMapper);
  private static final ObjectMapper MAPPER = READER.strict;

  private JsonValues() {}

  /** Returns the JSON of a value, or throws 1001. */
  public static String write(Object value) throws YRException {
    try {
      return MAPPER.writeValueAsString(value);
    } catch (IOException e) {
      throw new YRException(
          ErrorCode.ERR_PARAM_INVALID,
          ModuleCode.RUNTIME,
          "the value has no JSON: " + Errors.shorten(e.getMessage()),
          e);
    }
  }

  /** Reads JSON as a type, or throws 4003. */
  public static <T> T read(String json, Type type) throws YRException {
    try {
      return READER.read(mapper -> mapper.createParser(json.isEmpty() ? "null" : json), type);
    } catch (IOException | RuntimeException e) {
      throw new YRException(
          ErrorCode.ERR_DESERIALIZATION_FAILED,
          ModuleCode.RUNTIME,
          "the result is no "
              + type.getTypeName()
              + ": "
              + Errors.shorten(e.getMessage())
              + Decoder.fieldOf(e),
          e);
    }
  }

  private static ObjectMapper newMapper() {
    // Python has microseconds, and before 3.11 reads only three or six digits.
    DateTimeFormatter time = DateTimeFormatter.ofPattern("HH:mm:ss.SSSSSS");
    DateTimeFormatter local = DateTimeFormatter.ofPattern("uuuu-MM-dd'T'HH:mm:ss.SSSSSS");
    DateTimeFormatter offset = DateTimeFormatter.ofPattern("uuuu-MM-dd'T'HH:mm:ss.SSSSSSxxxxx");
    SimpleModule types = new SimpleModule().setSerializerModifier(new ListSnapshots());
    asText(types, BigDecimal.class, BigDecimal::toString, BigDecimal::new);
    asText(types, LocalDate.class, LocalDate::toString, LocalDate::parse);
    asText(types, LocalTime.class, time::format, LocalTime::parse);
    asText(types, LocalDateTime.class, local::format, LocalDateTime::parse);
    asText(types, OffsetDateTime.class, offset::format, OffsetDateTime::parse);
    asText(
        types,
        Instant.class,
        offset.withZone(ZoneOffset.UTC)::format,
        text -> OffsetDateTime.parse(text).toInstant());
    asText(
        types,
        Duration.class,
        span -> BigDecimal.valueOf(span.toNanos(), 9).toPlainString(),
        text -> Duration.ofNanos(new BigDecimal(text).movePointRight(9).longValueExact()));
    return new ObjectMapper()
        .registerModule(types)
        .setVisibility(PropertyAccessor.FIELD, JsonAutoDetect.Visibility.ANY)
        .setVisibility(PropertyAccessor.GETTER, JsonAutoDetect.Visibility.NONE)
        .setVisibility(PropertyAccessor.IS_GETTER, JsonAutoDetect.Visibility.NONE)
        .setVisibility(PropertyAccessor.SETTER, JsonAutoDetect.Visibility.NONE)
        .enable(JsonReadFeature.ALLOW_NON_NUMERIC_NUMBERS.mappedFeature())
        .enable(
            DeserializationFeature.FAIL_ON_NULL_FOR_PRIMITIVES,
            DeserializationFeature.FAIL_ON_MISSING_CREATOR_PROPERTIES)
        .disable(DeserializationFeature.ACCEPT_FLOAT_AS_INT);
  }

  private static <T> void asText(
      SimpleModule types, Class<T> type, Function<T, String> format, Function<String, T> parse) {
    types.addSerializer(
        type,
        new JsonSerializer<T>() {
          @Override
          public void serialize(T value, JsonGenerator out, SerializerProvider provider)
              throws IOException {
            out.writeString(format.apply(value));
          }
        });
    types.addDeserializer(
        type,
        new JsonDeserializer<T>() {
          @Override
          public T deserialize(JsonParser in, DeserializationContext context) throws IOException {
            return parse.apply(in.getText());
          }
        });
  }
}
