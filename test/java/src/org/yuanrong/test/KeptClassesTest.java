package org.yuanrong.test;

import static org.junit.Assert.assertEquals;
import static org.junit.Assert.assertFalse;
import static org.junit.Assert.assertSame;
import static org.junit.Assert.assertTrue;

import com.fasterxml.jackson.databind.ObjectMapper;
import com.google.gson.JsonParser;
import java.io.ObjectInputStream;
import java.io.Serializable;
import java.math.BigDecimal;
import java.nio.file.Files;
import java.nio.file.Paths;
import java.sql.SQLException;
import java.time.LocalDate;
import java.util.ArrayList;
import java.util.Arrays;
import java.util.Collections;
import java.util.Comparator;
import java.util.EnumSet;
import java.util.HashMap;
import java.util.HashSet;
import java.util.Iterator;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.Objects;
import java.util.Optional;
import java.util.Properties;
import java.util.Random;
import java.util.Set;
import java.util.TreeSet;
import org.junit.Before;
import org.junit.Test;
import org.yuanrong.Config;
import org.yuanrong.api.YR;
import org.yuanrong.call.InstanceHandler;
import org.yuanrong.call.Items;
import org.yuanrong.exception.YRException;
import org.yuanrong.function.JavaFunction;
import org.yuanrong.function.YRFunc0;
import org.yuanrong.function.YRFunc1;
import org.yuanrong.jni.Local;
import org.yuanrong.runtime.RemoteThrowable;
import org.yuanrong.runtime.client.ObjectRef;
import org.yuanrong.runtime.client.TypedRef;
import org.yuanrong.serialization.Decoder;

/** With edition 0.5, a value arrives equal and of the same class, or the call says why not. */
public class KeptClassesTest extends ClusterTest {
  static class Member {
    final Set<Member> friends = new HashSet<>();
    final String name;

    Member(String name) {
      this.name = name;
    }

    @Override
    public boolean equals(Object other) {
      return other instanceof Member && Objects.equals(name, ((Member) other).name);
    }

    @Override
    public int hashCode() {
      return Objects.hashCode(name);
    }
  }

  /** Its hash depends on a field that is read after the set. */
  static class Tagged {
    final Set<Tagged> peers = new HashSet<>();
    final List<String> tags = Arrays.asList("a");

    @Override
    public int hashCode() {
      return Objects.hashCode(tags);
    }
  }

  static final class Only implements Serializable {
    static final Only ONE = new Only();

    private Object readResolve() {
      return ONE;
    }
  }

  static class Cached {
    transient List<String> cache = new ArrayList<>();
  }

  static class Versioned {
    transient int version;

    @Override
    public boolean equals(Object other) {
      return other instanceof Versioned && ((Versioned) other).version == version;
    }

    @Override
    public int hashCode() {
      return version;
    }
  }

  static class Connected {
    transient String connection;

    Connected(String connection) {
      this.connection = connection;
    }
  }

  static class HalfSerializable extends Graphs.Node implements Serializable {
    HalfSerializable() {
      super(1);
    }

    private void readObject(ObjectInputStream in) {}
  }

  static class Overdrawn extends Exception {
    final Object account;

    Overdrawn(String account) {
      super("overdrawn: " + account);
      this.account = account.isEmpty() ? new Thread() : account;
    }
  }

  @Before
  @Override
  public void join() throws YRException {
    join(Config.builder().edition("0.5").build());
  }

  public static int withdraw(String account) throws SQLException {
    SQLException e = new SQLException("rolled back", "40001", 1213, new Overdrawn(account));
    e.addSuppressed(new NullPointerException("while closing"));
    throw e;
  }

  @SuppressWarnings("unchecked")
  private static <T> T echo(T value) throws YRException {
    return (T) get(YR.function(ValuesTest::echo).invoke(new Object[] {value}));
  }

  @Test
  public void generatedGraphs() throws Exception {
    for (int seed = 0; seed < (System.getenv("YR_LONG") == null ? 300 : 10_000); seed++) {
      Object graph = Graphs.generate(seed);
      String expected = Graphs.describe(graph);
      YRFunc0<String> captured = () -> Graphs.describe(graph);
      assertEquals("captured, seed " + seed, expected, get(YR.function(captured).invoke()));
      assertEquals("returned, seed " + seed, expected, Graphs.describe(echo(graph)));
      assertEquals("put, seed " + seed, expected, Graphs.describe(get(YR.put(graph))));
    }
  }

  /** yr 0.5 wrote the file on Java 8. Its state is the list of the graphs of the first 60 seeds. */
  @Test
  public void storedStateStaysReadable() throws Exception {
    try (Decoder state = Decoder.open(Object.class, false)) {
      Local.read(
          Files.readAllBytes(Paths.get(System.getProperty("testdata"), "values", "java-state.bin")),
          state);
      assertEquals(4, state.elements());
      assertEquals(false, state.read(boolean.class));
      assertTrue(((String) state.read(String.class)).startsWith("java.util.ArrayList"));
      List<?> graphs = (List<?>) state.readState(ArrayList.class, false);
      for (int seed = 0; seed < 60; seed++) {
        assertEquals(Graphs.describe(Graphs.generate(seed)), Graphs.describe(graphs.get(seed)));
      }
    }
  }

  @Test
  public void itemsKeepTheirClasses() throws Exception {
    List<Object> sent = Arrays.asList(5L, new BigDecimal("1.0"), EnumSet.of(Graphs.Level.LOW));
    YRFunc0<Iterator<Object>> generator = () -> sent.iterator();
    List<Object> received = new ArrayList<>();
    try (Items<Object> items = YR.function(generator).items(Object.class)) {
      items.forEach(received::add);
    }
    assertEquals(sent, received);
  }

  @Test
  public void collectionsKeepTheirBehavior() throws Exception {
    Map<Integer, String> recent = echo(new LinkedHashMap<>(4, 1, true));
    recent.put(1, "");
    recent.put(2, "");
    recent.get(1);
    assertEquals("[2, 1]", recent.keySet().toString());

    Comparator<String> byLength =
        (Comparator<String> & Serializable) (a, b) -> a.length() - b.length();
    Set<String> words = echo(new TreeSet<>(byLength.reversed()));
    Collections.addAll(words, "z", "mmm", "aa");
    assertEquals("[mmm, aa, z]", words.toString());
    assertTrue(get(YR.put(byLength)) instanceof Comparator);

    Properties defaults = new Properties();
    defaults.put("a", "b");
    assertEquals("b", echo(new Properties(defaults)).getProperty("a"));
    for (Object tree :
        Arrays.asList(
            JsonParser.parseString("{\"a\":[1]}"),
            new ObjectMapper().createObjectNode().put("n", 5L))) {
      assertEquals(tree, echo(tree));
    }
  }

  @Test
  public void identitiesAndHooks() throws Exception {
    Member ada = new Member("Ada");
    ada.friends.add(ada);
    Member copy = echo(ada);
    assertTrue(copy.friends.contains(ada));
    assertSame(copy, copy.friends.iterator().next());
    assertEquals(true, get(YR.function((Member other) -> other == ada).invoke(ada)));
    assertSame(Only.ONE, echo(Only.ONE));
    Cached cached = new Cached();
    cached.cache.add("stays here");
    assertEquals(Collections.emptyList(), echo(cached).cache);

    Object[] doubling = {};
    for (int i = 0; i < 80; i++) {
      doubling = new Object[] {doubling, doubling};
    }
    Object[] received = echo(doubling);
    assertSame(received[0], received[1]);
  }

  @Test
  public void referencesAndHandlesInsideValues() throws Exception {
    ObjectRef inner = YR.put(LocalDate.of(2020, 2, 29));
    InstanceHandler tally = YR.instance(Tally::new, "kept").invoke();
    ObjectRef outer = YR.put(Optional.of(Arrays.asList(inner, tally)));
    inner.release();
    List<?> parts = (List<?>) ((Optional<?>) echo((Object) outer)).get();
    assertEquals(LocalDate.of(2020, 2, 29), get((ObjectRef) parts.get(0)));
    assertEquals(
        7L, get(YR.function((YRFunc1<TypedRef<Long>, Long>) ref -> ref.get()).invoke(YR.put(7L))));
    assertEquals(3, get(((InstanceHandler) parts.get(1)).function(Tally::add).invoke(3)));
  }

  @Test
  public void whatWouldChangeIsRefused() throws Exception {
    assertFails(
        1001,
        "comparator would be lost",
        () -> echo(new TreeSet<>(Comparator.comparing(String::length))));
    assertFails(1001, "transient field connection", () -> echo(new Connected("open")));
    assertFails(1001, "would lose its field id", () -> echo(new HalfSerializable()));
    assertFails(4005, "copy it into a new collection", YR.put(new HashMap<>().keySet()));
    assertFails(
        3003,
        "has another type",
        YR.function(ConvertedClassesTest::first).invoke(Arrays.asList(1)));

    Graphs.Node node = new Graphs.Node(1);
    node.next = Thread.currentThread();
    assertFails(1001, "in the field next", () -> echo(node));
    node.next = Optional.of(node);
    assertFails(3003, "contains itself", () -> echo(node.next));
    Graphs.Node last = node;
    for (int i = 0; i < 100_000; i++) {
      last = (Graphs.Node) (last.next = new Graphs.Node(i));
    }
    assertFails(1001, "nested too deeply", () -> echo(node));

    Versioned versioned = echo(new Versioned());
    versioned.version++;
    assertFails(1001, "would not arrive equal", () -> echo(versioned));

    Tagged tagged = new Tagged();
    tagged.peers.add(tagged);
    assertFails(3003, "is in a cycle", () -> echo(tagged));
  }

  @Test
  public void exceptionsKeepTheirFields() throws Exception {
    YRFunc0<Object> nested = () -> YR.get(YR.function(KeptClassesTest::withdraw).invoke("a7"));
    for (ObjectRef failed :
        Arrays.asList(
            YR.function(KeptClassesTest::withdraw).invoke("a7"), YR.function(nested).invoke())) {
      YRException e = assertFails(2002, "rolled back", failed);
      assertFalse(e.getMessage(), e.getMessage().contains("serialized"));
      SQLException sql = (SQLException) e.getCause();
      assertEquals("40001 1213", sql.getSQLState() + " " + sql.getErrorCode());
      assertEquals("withdraw", sql.getStackTrace()[0].getMethodName());
      assertEquals("while closing", sql.getSuppressed()[0].getMessage());
      assertEquals("overdrawn: a7", sql.getCause().getMessage());
      assertEquals("a7", ((Overdrawn) sql.getCause()).account);
    }
    ObjectRef byName =
        YR.function(JavaFunction.of("java.util.regex.Pattern", "compile")).setUrn(URN).invoke("a(");
    assertEquals(
        "a(",
        ((java.util.regex.PatternSyntaxException) assertFails(2002, "", byName).getCause())
            .getPattern());

    Throwable standIn =
        assertFails(
                2002,
                "java.lang.Thread is not Serializable",
                YR.function(KeptClassesTest::withdraw).invoke(""))
            .getCause();
    assertEquals("java.sql.SQLException", ((RemoteThrowable) standIn).getClassName());
  }

  @Test
  public void largeArraysOfNumbers() throws Exception {
    Random random = new Random(1);
    for (int length : new int[] {0, 1000, 8191, 8192, 70_001}) {
      float[] floats = new float[length];
      short[] shorts = new short[length];
      for (int i = 0; i < length; i++) {
        floats[i] = Float.intBitsToFloat(random.nextInt());
        shorts[i] = (short) random.nextInt();
      }
      Object[] arrays = {
        floats,
        shorts,
        random.doubles(length).toArray(),
        random.longs(length).toArray(),
        random.ints(length).toArray()
      };
      for (Object array : arrays) {
        assertTrue(array.getClass() + " of " + length, Objects.deepEquals(array, echo(array)));
      }
    }
    double[] large = new double[10 << 20]; // element by element, it would exhaust the worker's heap
    Arrays.setAll(large, i -> i);
    assertTrue(Arrays.equals(large, echo(large)));
  }
}
