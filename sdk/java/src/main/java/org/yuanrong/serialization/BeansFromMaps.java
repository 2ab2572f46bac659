package org.yuanrong.serialization;

import com.fasterxml.jackson.core.JsonParser;
import com.fasterxml.jackson.core.JsonToken;
import com.fasterxml.jackson.databind.BeanDescription;
import com.fasterxml.jackson.databind.DeserializationConfig;
import com.fasterxml.jackson.databind.DeserializationContext;
import com.fasterxml.jackson.databind.JsonDeserializer;
import com.fasterxml.jackson.databind.JsonMappingException;
import com.fasterxml.jackson.databind.deser.BeanDeserializer;
import com.fasterxml.jackson.databind.deser.BeanDeserializerBase;
import com.fasterxml.jackson.databind.deser.BeanDeserializerModifier;
import com.fasterxml.jackson.databind.deser.CreatorProperty;
import com.fasterxml.jackson.databind.deser.SettableBeanProperty;
import com.fasterxml.jackson.databind.deser.ValueInstantiator;
import com.fasterxml.jackson.databind.deser.impl.BeanAsArrayDeserializer;
import com.fasterxml.jackson.databind.deser.impl.SetterlessProperty;
import com.fasterxml.jackson.databind.deser.std.DelegatingDeserializer;
import java.io.IOException;
import java.util.ArrayList;
import java.util.Arrays;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;

/**
 * Reads a bean or record, which is written as an array, also from a map: a Python dict or a Go
 * struct. The keys must be exactly its fields, apart from their case.
 */
final class BeansFromMaps extends BeanDeserializerModifier {
  @Override
  public JsonDeserializer<?> modifyDeserializer(
      DeserializationConfig config, BeanDescription bean, JsonDeserializer<?> usual) {
    return usual.getClass() == BeanDeserializer.class ? new ByNames(usual) : usual;
  }

  private static final class ByNames extends DelegatingDeserializer {
    ByNames(JsonDeserializer<?> usual) {
      super(usual);
    }

    @Override
    protected JsonDeserializer<?> newDelegatingInstance(JsonDeserializer<?> usual) {
      return usual instanceof BeanAsArrayDeserializer ? new ByNames(usual) : usual;
    }

    @Override
    public Object deserialize(JsonParser parser, DeserializationContext context)
        throws IOException {
      if (!parser.hasToken(JsonToken.START_OBJECT)
          || !(_delegatee instanceof BeanAsArrayDeserializer)) {
        return super.deserialize(parser, context);
      }
      BeanDeserializerBase bean = (BeanDeserializerBase) _delegatee;
      List<SettableBeanProperty> missing = new ArrayList<>();
      bean.properties().forEachRemaining(missing::add);
      missing.removeIf(property -> property instanceof SetterlessProperty);
      Map<SettableBeanProperty, Object> values = new LinkedHashMap<>();
      while (parser.nextToken() == JsonToken.FIELD_NAME) {
        SettableBeanProperty property = find(missing, parser.currentName());
        if (property == null) {
          return context.reportInputMismatch(
              this,
              "the key '%s' is none of the remaining fields %s",
              parser.currentName(),
              names(missing));
        }
        if (parser.nextToken() == JsonToken.VALUE_NULL && property.getType().isPrimitive()) {
          return context.reportInputMismatch(
              this, "the field '%s' cannot be null", property.getName());
        }
        missing.remove(property);
        try {
          values.put(property, property.deserialize(parser, context));
        } catch (IOException | RuntimeException e) {
          throw JsonMappingException.wrapWithPath(e, bean.handledType(), property.getName());
        }
      }
      if (!missing.isEmpty()) {
        return context.reportInputMismatch(this, "the map lacks the fields %s", names(missing));
      }
      return make(bean.getValueInstantiator(), values, context);
    }
  }

  private static Object make(
      ValueInstantiator maker,
      Map<SettableBeanProperty, Object> values,
      DeserializationContext context)
      throws IOException {
    Object made;
    if (maker.canCreateFromObjectWith()) {
      Object[] arguments = new Object[maker.getFromObjectArguments(context.getConfig()).length];
      for (SettableBeanProperty property : new ArrayList<>(values.keySet())) {
        if (property instanceof CreatorProperty) {
          arguments[property.getCreatorIndex()] = values.remove(property);
        }
      }
      made = maker.createFromObjectWith(context, arguments);
    } else {
      made = maker.createUsingDefault(context);
    }
    for (Map.Entry<SettableBeanProperty, Object> entry : values.entrySet()) {
      entry.getKey().set(made, entry.getValue());
    }
    return made;
  }

  private static SettableBeanProperty find(List<SettableBeanProperty> properties, String key) {
    SettableBeanProperty similar = null;
    for (SettableBeanProperty property : properties) {
      if (property.getName().equals(key)) {
        return property;
      }
      if (property.getName().equalsIgnoreCase(key)) {
        similar = property;
      }
    }
    return similar;
  }

  private static String names(List<SettableBeanProperty> properties) {
    return Arrays.toString(properties.stream().map(SettableBeanProperty::getName).toArray());
  }
}
