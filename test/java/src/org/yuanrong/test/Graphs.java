package org.yuanrong.test;

import java.io.IOException;
import java.io.ObjectInputStream;
import java.io.ObjectOutputStream;
import java.io.Serializable;
import java.lang.reflect.Array;
import java.math.BigDecimal;
import java.math.BigInteger;
import java.net.URI;
import java.sql.Timestamp;
import java.time.Duration;
import java.time.Instant;
import java.time.LocalDate;
import java.time.Period;
import java.time.ZoneId;
import java.time.ZoneOffset;
import java.util.ArrayDeque;
import java.util.ArrayList;
import java.util.Arrays;
import java.util.BitSet;
import java.util.Collection;
import java.util.Collections;
import java.util.Comparator;
import java.util.Date;
import java.util.EnumMap;
import java.util.EnumSet;
import java.util.HashMap;
import java.util.IdentityHashMap;
import java.util.LinkedHashMap;
import java.util.LinkedHashSet;
import java.util.LinkedList;
import java.util.List;
import java.util.Locale;
import java.util.Map;
import java.util.Optional;
import java.util.OptionalInt;
import java.util.PriorityQueue;
import java.util.Random;
import java.util.TreeMap;
import java.util.TreeSet;
import java.util.UUID;
import java.util.Vector;
import java.util.concurrent.CopyOnWriteArrayList;
import java.util.concurrent.atomic.AtomicLong;
import java.util.regex.Pattern;

/** Generates object graphs from a seed, and describes them without any serializer. */
final class Graphs {
  private final Random random;

  /** The mutable objects so far, including unfinished ones, to which a later part may refer. */
  private final List<Object> shareable = new ArrayList<>();

  enum Level {
    LOW,
    HIGH {}
  }

  /** It is not Serializable, and has no constructor without arguments. */
  static class Node {
    private final long id;
    Object next;

    Node(long id) {
      this.id = id;
    }
  }

  static final class Leaf extends Node {
    Leaf(long id) {
      super(id);
    }
  }

  static final class Page extends ArrayList<Object> {
    private static final long serialVersionUID = 1L;

    int number;
  }

  /** Only its hooks know its contents. */
  static final class Hooked implements Serializable {
    private static final long serialVersionUID = 1L;

    transient Object contents;

    private void writeObject(ObjectOutputStream out) throws IOException {
      out.writeObject(contents);
    }

    private void readObject(ObjectInputStream in) throws IOException, ClassNotFoundException {
      contents = in.readObject();
    }
  }

  static final class ByRemainder implements Comparator<Long> {
    final int divisor;

    ByRemainder(int divisor) {
      this.divisor = divisor;
    }

    @Override
    public int compare(Long a, Long b) {
      return Long.compare(a % divisor, b % divisor);
    }

    @Override
    public String toString() {
      return "modulo " + divisor;
    }
  }

  private Graphs(int seed) {
    random = new Random(new Random(seed).nextLong());
  }

  static Object generate(int seed) {
    return new Graphs(seed).value(4);
  }

  /** Returns the classes, contents, orders and sharing in a graph. */
  static String describe(Object graph) {
    return describe(graph, new IdentityHashMap<>());
  }

  private Object value(int depth) {
    switch (depth == 0 ? 0 : random.nextInt(12)) {
      case 1:
        Node node = share(pick(new Node(random.nextLong()), new Leaf(1)));
        node.next = value(depth - 1);
        return node;
      case 2:
        return fill(share(this.<List<Object>>pick(new ArrayList<>(), new LinkedList<>())), depth);
      case 3:
        List<Object> list = fill(new ArrayList<>(), depth);
        return pick(
            Collections.unmodifiableList(list),
            Collections.synchronizedList(list),
            Arrays.asList(list.toArray()),
            new CopyOnWriteArrayList<>(list),
            new Vector<>(list),
            list.toArray());
      case 4:
        Map<Object, Object> map = share(new LinkedHashMap<>());
        for (int i = random.nextInt(4); i > 0; i--) {
          map.put(pick(i, (long) i, "k" + i, LocalDate.ofEpochDay(i)), value(depth - 1));
        }
        return map;
      case 5:
        Page page = fill(new Page(), depth);
        page.number = random.nextInt();
        return page;
      case 6:
        Hooked hooked = new Hooked();
        hooked.contents = value(depth - 1);
        return hooked;
      case 7:
        Comparator<Long> order = new ByRemainder(2 + random.nextInt(9));
        Collection<Long> ordered =
            this.<Collection<Long>>pick(
                new TreeSet<>(order),
                new PriorityQueue<>(order),
                new LinkedHashSet<>(),
                new ArrayDeque<>());
        for (int i = 0; i < 5; i++) {
          ordered.add((long) random.nextInt(100));
        }
        return ordered;
      case 8:
        Map<Level, Object> levels =
            this.<Map<Level, Object>>pick(
                new EnumMap<>(Level.class), new TreeMap<>(), new HashMap<>());
        levels.put(pick(Level.values()), value(depth - 1));
        return levels;
      case 9:
        return Optional.ofNullable(value(depth - 1));
      case 10:
        return shareable.isEmpty() ? null : pick(shareable.toArray());
      default:
        return scalar();
    }
  }

  private Object scalar() {
    int n = random.nextInt() >> random.nextInt(32);
    Instant time = Instant.ofEpochSecond(n, random.nextInt(1_000_000_000));
    return this.<Object>pick(
        null,
        n,
        (long) n,
        (short) n,
        (byte) n,
        (char) n,
        n / 7f,
        n / 7.0,
        -0f,
        Float.NaN,
        n > 0,
        "é😀" + n,
        "half \ud83d",
        BigDecimal.valueOf(n * 10L, 2),
        BigInteger.valueOf(n).pow(5),
        time,
        time.atZone(ZoneId.of("Europe/Oslo")),
        time.atOffset(ZoneOffset.ofHours(5)),
        LocalDate.ofEpochDay(n),
        Duration.ofNanos(n),
        Period.ofMonths(n),
        Timestamp.from(time),
        new Date(n),
        new UUID(n, 1),
        Locale.CANADA_FRENCH,
        URI.create("a:" + n),
        Pattern.compile("a+"),
        new AtomicLong(n),
        BitSet.valueOf(new long[] {n}),
        OptionalInt.of(n),
        Level.HIGH,
        EnumSet.of(Level.HIGH),
        EnumSet.noneOf(Level.class),
        Node.class,
        int.class,
        new StringBuilder("b"),
        new long[] {n, Long.MAX_VALUE},
        new float[] {n},
        new short[] {1},
        new char[] {'c'},
        new int[][] {{n}, null},
        new String[] {"s", null},
        Collections.emptyMap(),
        Collections.singleton((long) n));
  }

  @SafeVarargs
  private final <T> T pick(T... choices) {
    return choices[random.nextInt(choices.length)];
  }

  private <T> T share(T object) {
    shareable.add(object);
    return object;
  }

  private <T extends List<Object>> T fill(T list, int depth) {
    for (int i = random.nextInt(5); i > 0; i--) {
      list.add(value(depth - 1));
    }
    return list;
  }

  private static String describe(Object value, Map<Object, Integer> seen) {
    if (value == null) {
      return "null";
    }
    boolean hasIdentity =
        value instanceof Node || value instanceof List || value instanceof HashMap;
    if (hasIdentity && seen.putIfAbsent(value, seen.size()) != null) {
      return "#" + seen.get(value);
    }
    List<Object> parts = partsOf(value);
    if (parts != null) {
      parts.replaceAll(part -> describe(part, seen));
    }
    return value.getClass().getName() + " " + (parts == null ? value : parts);
  }

  private static List<Object> partsOf(Object value) {
    List<Object> parts = new ArrayList<>();
    if (value instanceof Node) {
      Collections.addAll(parts, ((Node) value).id, ((Node) value).next);
    } else if (value instanceof Hooked) {
      parts.add(((Hooked) value).contents);
    } else if (value instanceof Optional) {
      parts.add(((Optional<?>) value).orElse(null));
    } else if (value instanceof Map) {
      ((Map<?, ?>) value).forEach((key, element) -> Collections.addAll(parts, key, element));
    } else if (value instanceof Collection) {
      parts.addAll((Collection<?>) value);
      parts.add(value instanceof Page ? ((Page) value).number : null);
      parts.add(value instanceof TreeSet ? ((TreeSet<?>) value).comparator() : null);
      parts.add(value instanceof PriorityQueue ? ((PriorityQueue<?>) value).comparator() : null);
    } else if (value.getClass().isArray()) {
      for (int i = 0; i < Array.getLength(value); i++) {
        parts.add(Array.get(value, i));
      }
    } else {
      return null;
    }
    return parts;
  }
}
