package org.yuanrong.serialization;

import java.lang.reflect.Field;
import java.nio.ByteBuffer;
import java.nio.charset.StandardCharsets;
import java.util.ArrayList;
import java.util.Arrays;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.Set;
import java.util.TreeSet;
import java.util.function.Predicate;
import lombok.EqualsAndHashCode;
import lombok.RequiredArgsConstructor;

/**
 * The fields of a class, in the order in which a {@link Graph} has their values.
 *
 * <p>A graph ends with a table of these lists, so that another build can tell what has changed. The
 * table has a line for each class, and then its length and {@link #MAGIC} in four bytes each. It is
 * an extra element of the graph's root, which 0.5.0 reads and ignores.
 */
@EqualsAndHashCode
@RequiredArgsConstructor
final class FieldList {
  private static final int MAGIC = 0xc1f1e1d5;
  private static final int FOOTER = 8;

  /** Bounds the search for added fields, and so the chance that a wrong set has the right hash. */
  private static final int MAX_GUESSES = 50_000;

  final List<Entry> entries;

  @EqualsAndHashCode
  @RequiredArgsConstructor
  static final class Entry {
    final String name;

    /** As {@code Class.getName} spells it. */
    final String type;

    /** Whether the value is written without its class, because the type is primitive or final. */
    final boolean isExact;

    final String genericType;
  }

  static FieldList of(List<Field> fields, Predicate<Class<?>> isExact) {
    List<Entry> entries = new ArrayList<>();
    for (Field field : fields) {
      Class<?> type = field.getType();
      String generic = field.getGenericType() == type ? "" : field.getGenericType().getTypeName();
      entries.add(new Entry(field.getName(), type.getName(), isExact.test(type), generic));
    }
    return new FieldList(entries);
  }

  byte[] toLine(Class<?> owner) {
    StringBuilder line = new StringBuilder(owner.getName());
    for (Entry entry : entries) {
      line.append('\t').append(entry.name).append(' ').append(entry.type);
      line.append(entry.isExact ? " = " : " * ").append(entry.genericType);
    }
    return line.append('\n').toString().getBytes(StandardCharsets.UTF_8);
  }

  static byte[] toTable(List<byte[]> lines) {
    int length = 0;
    for (byte[] line : lines) {
      length += line.length;
    }
    ByteBuffer table = ByteBuffer.allocate(length + FOOTER);
    for (byte[] line : lines) {
      table.put(line);
    }
    return table.putInt(length).putInt(MAGIC).array();
  }

  /** Returns the lists by the names of their classes. A graph of 0.5.0 has none. */
  static Map<String, FieldList> fromTable(byte[] graph) {
    Map<String, FieldList> lists = new HashMap<>();
    int end = graph.length - 1 - FOOTER;
    if (end < 0 || ByteBuffer.wrap(graph).getInt(end + 4) != MAGIC) {
      return lists;
    }
    int length = ByteBuffer.wrap(graph).getInt(end);
    for (String line :
        new String(graph, end - length, length, StandardCharsets.UTF_8).split("\n")) {
      String[] columns = line.split("\t");
      List<Entry> entries = new ArrayList<>();
      for (String column : Arrays.asList(columns).subList(1, columns.length)) {
        String[] words = column.split(" ", 4);
        entries.add(new Entry(words[0], words[1], words[2].equals("="), words[3]));
      }
      lists.put(columns[0], new FieldList(entries));
    }
    return lists;
  }

  /** Returns the names of the fields that only one list has, or that have another type. */
  Set<String> differences(FieldList other) {
    Set<String> names = new TreeSet<>();
    entries.stream().filter(e -> !other.entries.contains(e)).forEach(e -> names.add(e.name));
    other.entries.stream().filter(e -> !entries.contains(e)).forEach(e -> names.add(e.name));
    return names;
  }

  /**
   * Returns the list that this one was before a few fields were added, or null. A graph of 0.5.0
   * has only the sum of its fields' hashes.
   *
   * @param added the part of this list's sum that the earlier list lacks
   */
  FieldList before(int added) {
    long guesses = 1;
    for (int count = 1; count <= entries.size(); count++) {
      guesses = guesses * (entries.size() - count + 1) / count;
      List<Entry> kept = new ArrayList<>(entries);
      if (guesses > MAX_GUESSES) {
        break;
      }
      if (removeWithSum(kept, kept.size(), count, added)) {
        return new FieldList(kept);
      }
    }
    return null;
  }

  private static boolean removeWithSum(List<Entry> list, int end, int count, int sum) {
    if (count == 0) {
      return sum == 0;
    }
    for (int i = count - 1; i < end; i++) {
      Entry entry = list.get(i);
      if (removeWithSum(list, i, count - 1, sum - ClassLayout.hash(entry.name, entry.type))) {
        list.remove(entry);
        return true;
      }
    }
    return false;
  }
}
