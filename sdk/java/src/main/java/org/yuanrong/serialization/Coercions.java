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
import java.math.BigDecimal;
import java.math.BigInteger;
import java.util.Arrays;
import org.yuanrong.jni.Core;
import org.yuanrong.jni.EditionRules;
import org.yuanrong.runtime.Session;

/** The rule java-coercions: Jackson's conversions between text, numbers, booleans and null. */
final class Coercions {
  private Coercions() {}

  /** Makes a mapper refuse them. Text still becomes a big number, which has no other exact form. */
  static ObjectMapper refusedBy(ObjectMapper mapper) {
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

  /** Returns whether this thread's program has an edition that converts. */
  static boolean areAllowed() {
    Session session = Session.find();
    return session == null || !session.engine().editionHas(EditionRules.JAVA_COERCIONS);
  }

  /** Warns, once in a process, that a value was converted. */
  static void notice(JsonMappingException refusal) {
    Session session = Session.find();
    if (session != null) {
      String what = "a value of another type was converted" + Decoder.fieldOf(refusal);
      Core.editionNotice(session.handle(), EditionRules.JAVA_COERCIONS, what);
    }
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
