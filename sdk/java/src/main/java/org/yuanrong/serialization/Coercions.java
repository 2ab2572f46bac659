package org.yuanrong.serialization;

import com.fasterxml.jackson.core.JsonParser;
import com.fasterxml.jackson.core.JsonToken;
import com.fasterxml.jackson.databind.DeserializationContext;
import com.fasterxml.jackson.databind.DeserializationFeature;
import com.fasterxml.jackson.databind.JsonMappingException;
import com.fasterxml.jackson.databind.ObjectMapper;
import com.fasterxml.jackson.databind.cfg.CoercionAction;
import com.fasterxml.jackson.databind.cfg.CoercionInputShape;
import com.fasterxml.jackson.databind.deser.std.StringDeserializer;
import com.fasterxml.jackson.databind.module.SimpleModule;
import com.fasterxml.jackson.databind.type.LogicalType;
import java.io.IOException;
import java.lang.reflect.Type;
import java.math.BigDecimal;
import java.math.BigInteger;
import java.util.Arrays;
import java.util.function.Supplier;
import org.yuanrong.jni.Core;
import org.yuanrong.jni.EditionRules;
import org.yuanrong.runtime.Session;

/**
 * Reads values under the rule java-coercions, which refuses Jackson's conversions between text,
 * numbers, booleans and null.
 */
final class Coercions {
  /** Refuses the conversions. It also writes. */
  final ObjectMapper strict;

  private final Supplier<ObjectMapper> newMapper;
  private ObjectMapper converting; // made only for a program that needs a conversion

  /** Opens the same input for each mapper. */
  interface Input {
    JsonParser open(ObjectMapper mapper) throws IOException;
  }

  Coercions(Supplier<ObjectMapper> newMapper) {
    this.newMapper = newMapper;
    strict = refusing(newMapper.get());
  }

  <T> T read(Input input, Type type) throws IOException {
    try {
      return read(strict, input, type);
    } catch (JsonMappingException refusal) {
      Session session = Session.find();
      if (session != null && session.engine().editionHas(EditionRules.JAVA_COERCIONS)) {
        throw refusal;
      }
      T value = read(converting(), input, type);
      if (session != null) {
        String what = "a value of another type was converted" + Decoder.fieldOf(refusal);
        Core.editionNotice(session.handle(), EditionRules.JAVA_COERCIONS, what);
      }
      return value;
    }
  }

  private <T> T read(ObjectMapper mapper, Input input, Type type) throws IOException {
    try (JsonParser parser = new ExactNumbers(input.open(mapper), mapper != strict)) {
      return mapper.readValue(parser, mapper.constructType(type));
    }
  }

  private synchronized ObjectMapper converting() {
    if (converting == null) {
      converting = newMapper.get();
    }
    return converting;
  }

  /** Text still becomes a big number, which has no other exact form. */
  private static ObjectMapper refusing(ObjectMapper mapper) {
    for (LogicalType type :
        Arrays.asList(LogicalType.Integer, LogicalType.Float, LogicalType.Boolean)) {
      mapper
          .coercionConfigFor(type)
          .setCoercion(CoercionInputShape.String, CoercionAction.Fail)
          .setCoercion(CoercionInputShape.EmptyString, CoercionAction.Fail)
          .setAcceptBlankAsEmpty(false);
    }
    for (Class<?> type : Arrays.asList(BigDecimal.class, BigInteger.class)) {
      mapper
          .coercionConfigFor(type)
          .setCoercion(CoercionInputShape.String, CoercionAction.TryConvert);
    }
    mapper
        .coercionConfigFor(LogicalType.Boolean)
        .setCoercion(CoercionInputShape.Integer, CoercionAction.Fail);
    return mapper
        .enable(DeserializationFeature.FAIL_ON_NULL_FOR_PRIMITIVES)
        .registerModule(new SimpleModule("OnlyText").addDeserializer(String.class, new OnlyText()));
  }

  private static final class OnlyText extends StringDeserializer {
    @Override
    public String deserialize(JsonParser parser, DeserializationContext context)
        throws IOException {
      return parser.hasToken(JsonToken.VALUE_STRING)
          ? parser.getText()
          : (String) context.handleUnexpectedToken(String.class, parser);
    }
  }
}
