package org.yuanrong.runtime;

import java.util.ArrayList;
import java.util.Collection;
import java.util.List;
import java.util.Map;
import java.util.Objects;
import java.util.TreeMap;

/** Names and values as the core takes them. */
final class Settings {
  private final List<String> pairs = new ArrayList<>();

  /** Adds a setting, unless its value is null or empty. */
  Settings add(String name, Object value) {
    return value == null || "".equals(value) ? this : put(name, value);
  }

  Settings addEach(String name, Collection<String> values) {
    if (values != null) {
      for (String value : values) {
        put(name, value);
      }
    }
    return this;
  }

  /** Adds the entries by name, so that equal maps give equal settings. */
  Settings addAll(String prefix, Map<String, ?> values) {
    if (values != null) {
      for (Map.Entry<String, ?> entry : new TreeMap<>(values).entrySet()) {
        put(prefix + entry.getKey(), entry.getValue());
      }
    }
    return this;
  }

  Settings put(String name, Object value) {
    pairs.add(name);
    pairs.add(Objects.toString(value, ""));
    return this;
  }

  String[] toArray() {
    return pairs.toArray(new String[0]);
  }
}
