package values;

import java.lang.reflect.Field;
import java.lang.reflect.ParameterizedType;
import java.lang.reflect.Type;
import java.nio.charset.StandardCharsets;
import java.time.Duration;
import java.time.Instant;
import java.util.ArrayList;
import java.util.Arrays;
import java.util.HashMap;
import java.util.Iterator;
import java.util.List;
import java.util.Map;

/** Reads and prints values in the words that model.py describes. */
final class Words {
  static String show(Object value) throws Exception {
    if (value instanceof String) {
      return show(((String) value).getBytes(StandardCharsets.UTF_8));
    } else if (value instanceof Float || value instanceof Double) {
      return "" + Double.doubleToRawLongBits(((Number) value).doubleValue());
    } else if (value == null || value instanceof Number) {
      return "" + value;
    } else if (value instanceof Boolean) {
      return (Boolean) value ? "1" : "0";
    } else if (value instanceof Instant) {
      return show(Duration.between(Instant.EPOCH, (Instant) value));
    } else if (value instanceof Duration) {
      return "" + ((Duration) value).toNanos();
    }
    StringBuilder text = new StringBuilder();
    if (value instanceof byte[]) {
      text.append('x');
      for (byte b : (byte[]) value) {
        text.append(String.format("%02x", b));
      }
    } else if (value instanceof List) {
      text.append(((List<?>) value).size());
      for (Object item : (List<?>) value) {
        text.append(' ').append(show(item));
      }
    } else if (value instanceof Map) {
      text.append(((Map<?, ?>) value).size());
      for (Map.Entry<?, ?> entry : ((Map<?, ?>) value).entrySet()) {
        text.append(' ').append(show(entry.getKey())).append(' ').append(show(entry.getValue()));
      }
    } else {
      text.append("record");
      for (Field field : value.getClass().getFields()) {
        text.append(' ').append(show(field.get(value)));
      }
    }
    return text.toString();
  }

  static <T> T parse(Class<T> type, String text) throws Exception {
    return type.cast(read(type, Arrays.asList(text.split(" ")).iterator()));
  }

  private static Object read(Type type, Iterator<String> rest) throws Exception {
    String word = rest.next();
    if (word.equals("null")) {
      return null;
    } else if (word.equals("record")) {
      Object record = ((Class<?>) type).getConstructor().newInstance();
      for (Field field : record.getClass().getFields()) {
        field.set(record, read(field.getGenericType(), rest));
      }
      return record;
    } else if (word.startsWith("x")) {
      byte[] data = new byte[word.length() / 2];
      for (int i = 0; i < data.length; i++) {
        data[i] = (byte) Integer.parseInt(word.substring(2 * i + 1, 2 * i + 3), 16);
      }
      return type == String.class ? new String(data, StandardCharsets.UTF_8) : data;
    } else if (type instanceof Class) {
      return scalar(((Class<?>) type).getSimpleName().toLowerCase(), Long.parseLong(word));
    }
    Type[] parts = ((ParameterizedType) type).getActualTypeArguments();
    List<Object> list = new ArrayList<>();
    Map<Object, Object> map = new HashMap<>();
    for (int left = Integer.parseInt(word); left > 0; left--) {
      if (parts.length == 1) {
        list.add(read(parts[0], rest));
      } else {
        map.put(read(parts[0], rest), read(parts[1], rest));
      }
    }
    return parts.length == 1 ? list : map;
  }

  private static Object scalar(String type, long number) {
    switch (type) {
      case "boolean":
        return number != 0;
      case "byte":
        return (byte) number;
      case "long":
        return number;
      case "float":
        return (float) Double.longBitsToDouble(number);
      case "double":
        return Double.longBitsToDouble(number);
      case "instant":
        return Instant.EPOCH.plusNanos(number);
      case "duration":
        return Duration.ofNanos(number);
      default:
        return (int) number;
    }
  }
}
