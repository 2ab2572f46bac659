package org.yuanrong.test;

import static org.junit.Assert.assertArrayEquals;
import static org.junit.Assert.assertEquals;
import static org.junit.Assert.assertThrows;
import static org.junit.Assert.assertTrue;

import com.google.gson.Gson;
import com.google.gson.JsonObject;
import java.io.IOException;
import java.math.BigInteger;
import java.nio.ByteBuffer;
import java.nio.file.Files;
import java.nio.file.Paths;
import java.time.Instant;
import java.util.ArrayList;
import java.util.Arrays;
import java.util.Collections;
import java.util.Date;
import java.util.List;
import java.util.Map;
import java.util.Random;
import java.util.UUID;
import org.junit.Test;
import org.yuanrong.CreateParam;
import org.yuanrong.api.InvokeArg;
import org.yuanrong.api.YR;
import org.yuanrong.call.InstanceHandler;
import org.yuanrong.exception.YRException;
import org.yuanrong.function.JavaFunction;
import org.yuanrong.function.PyFunction;
import org.yuanrong.function.YRFunc0;
import org.yuanrong.runtime.Session;
import org.yuanrong.runtime.client.ObjectRef;
import org.yuanrong.serialization.Encoder;
import org.yuanrong.serialization.Serializer;
import org.yuanrong.serialization.strategy.Strategy;

/** What can be passed, and as which bytes. */
public class ValuesTest extends ClusterTest {
  enum Colour {
    RED,
    GREEN
  }

  static class Point {
    int x = 1;
    transient int hidden = 9;
    String name = "p";
    Colour colour = Colour.GREEN;
  }

  static class Ring {
    List<Ring> next = new ArrayList<>(Arrays.asList(this));
  }

  public static Object echo(Object value) {
    return value;
  }

  static Map<Integer, List<Point>> group(List<Point> points, long[] keys) {
    return Collections.singletonMap((int) keys[0], points);
  }

  static int sum(List<ObjectRef> refs, ObjectRef one, int value) throws YRException {
    return (int) get(refs.get(0)) + (int) get(one) + value;
  }

  static ByteBuffer same(ByteBuffer buffer, boolean direct) {
    assertEquals(direct, buffer.isDirect());
    return buffer;
  }

  private static String hex(Object value) throws IOException {
    return new BigInteger(1, Serializer.serialize(value)).toString(16);
  }

  @Test
  public void encodings() throws Exception {
    assertEquals("9301a17001", hex(new Point()));
    assertEquals("ca3fc00000", hex(1.5f));
    assertEquals("8101c3", hex(Collections.singletonMap(1, true)));
    assertEquals("d6ff00000002", hex(Instant.ofEpochSecond(2)));
    byte[] seven = Strategy.GENERAL_SERIALIZATION_STRATEGY.serialize(7).array();
    assertEquals(
        Arrays.asList(7L),
        Strategy.getObjects(Arrays.asList(seven), Arrays.asList(new ObjectRef("", long.class))));
  }

  @Test
  public void theVectorsOfAllLanguages() throws Exception {
    leave(); // their references are to nothing
    byte[] json =
        Files.readAllBytes(Paths.get(System.getProperty("testdata"), "values", "portable.json"));
    for (JsonObject vector : new Gson().fromJson(new String(json, "UTF-8"), JsonObject[].class)) {
      byte[] whole = new BigInteger(vector.get("hex").getAsString(), 16).toByteArray();
      if (whole[0] != 1) {
        continue; // raw bytes are the core's
      }
      byte[] body = Arrays.copyOfRange(whole, 16, whole.length);
      Object value = Serializer.deserialize(body, Object.class);
      if (vector.get("name").getAsString().contains("keys of other types")) {
        assertEquals("keys without a declared type are text", "one", ((Map<?, ?>) value).get("1"));
      } else if (!vector.has("read_only")) {
        assertArrayEquals(vector.toString(), body, Serializer.serialize(value));
      }
    }
  }

  @Test
  public void scalarsAreTheSameWithAndWithoutJackson() throws Exception {
    List<Object> values =
        new ArrayList<>(
            Arrays.asList(true, false, -0.0, Double.NaN, "é\0😀", Long.MIN_VALUE, Long.MAX_VALUE));
    for (int bit = 0; bit < 63; bit++) {
      for (long n : new long[] {1L << bit, (1L << bit) - 1, -(1L << bit), -(1L << bit) - 1}) {
        values.add(n == (int) n ? (Object) (int) n : n);
      }
    }
    for (int length : new int[] {0, 31, 32, 255, 256, 4096, 65535, 65536}) {
      values.add(new String(new char[length]));
    }
    for (Object value : values) {
      byte[] jackson = Serializer.serialize(value);
      try (Encoder ours = Encoder.open(Session.current())) {
        assertEquals(jackson.length, ours.value(value).size());
      }
      assertEquals(
          value,
          get(
              YR.function(JavaFunction.of("java.util.Objects", "requireNonNull"))
                  .setUrn(URN)
                  .invoke(new InvokeArg(jackson))));
      assertEquals(value, get(YR.function(ValuesTest::echo).invoke(value)));
    }
    BigInteger largest = BigInteger.ONE.shiftLeft(64).subtract(BigInteger.ONE);
    assertEquals(largest, get(YR.function(ValuesTest::echo).invoke(largest)));
    assertFails(3003, "expected int, got int", YR.function(Tally::twice).invoke(YR.put(1L << 40)));
    assertFails(3003, "expected int, got float", YR.function(Tally::twice).invoke(YR.put(1.5)));
    assertThrows(
        IOException.class,
        () -> Serializer.deserialize(Serializer.serialize(Arrays.asList(largest)), long[].class));
  }

  @Test
  public void typeArgumentsAreFollowed() throws Exception {
    Point point = new Point();
    point.name = "q";
    Map<?, ?> groups =
        (Map<?, ?>)
            get(YR.function(ValuesTest::group).invoke(Arrays.asList(point), new long[] {7}));
    assertEquals("q", ((Point) ((List<?>) groups.get(7)).get(0)).name);
  }

  @Test
  public void anObjectComesBackAsItsClass() throws Exception {
    for (Object value :
        Arrays.asList(
            10,
            10L,
            (short) 1,
            1.5f,
            'c',
            Colour.RED,
            Arrays.asList("a", null),
            Collections.singleton(1),
            Collections.singletonMap("k", 1.0),
            UUID.randomUUID(),
            new Date(),
            Instant.now())) {
      assertEquals(value, get(YR.put(value, new CreateParam())));
    }
    ObjectRef ref = YR.put(12);
    ref.setType(String.class);
    assertEquals("12", ref.get(TIMEOUT));
  }

  @Test
  public void referencesArriveAsValuesUnlessDeclared() throws Exception {
    ObjectRef two = YR.function(Tally::twice).invoke(1);
    assertEquals(
        132, get(YR.function(ValuesTest::sum).invoke(Arrays.asList(YR.put(100)), YR.put(30), two)));
    assertEquals(
        "inner",
        get((ObjectRef) get(YR.function((YRFunc0<ObjectRef>) () -> YR.put("inner")).invoke())));
  }

  @Test
  public void bytesOfEverySize() throws Exception {
    for (int size : new int[] {0, 1, 4096, 4097, 65536, 20 << 20}) {
      byte[] bytes = new byte[size];
      new Random(size).nextBytes(bytes);
      assertTrue(Arrays.equals(bytes, (byte[]) get(YR.put(bytes))));
      assertTrue(Arrays.equals(bytes, (byte[]) get(YR.function(ValuesTest::echo).invoke(bytes))));
      assertTrue(
          Arrays.equals(
              bytes, ((ByteBuffer) get(YR.put(ByteBuffer.allocate(size).put(bytes)))).array()));
      assertEquals(
          ByteBuffer.wrap(bytes),
          get(YR.function(ValuesTest::same).invoke(ByteBuffer.wrap(bytes), false)));
    }
  }

  @Test
  public void aLargeBufferIsAViewThatOutlivesItsSession() throws Exception {
    ByteBuffer sent = ByteBuffer.allocateDirect(4 << 20).putLong(1 << 20, 42);
    ByteBuffer slice = ((ByteBuffer) get(YR.function(ValuesTest::same).invoke(sent, true))).slice();
    assertTrue(slice.isDirect() && slice.isReadOnly());
    System.gc();
    assertEquals(sent, slice);
    leave();
    slice.getLong(1 << 20); // no longer the object's, and no crash
  }

  @Test
  public void whatCannotBeSerializedIsNamed() throws Exception {
    assertFails(
        1001,
        "cannot serialize argument 1, a java.lang.Object",
        () -> YR.function(ValuesTest::echo).invoke(new Object()));
    assertFails(
        1001,
        "ValuesTest$Ring",
        () -> YR.function(PyFunction.of("builtins", "len", int.class)).invoke(new Ring()));
    assertFails(
        3003, "cannot serialize the value, a java.lang.Object", YR.function(Object::new).invoke());
    assertThrows(IllegalArgumentException.class, () -> YR.put(YR.put(1)));
    assertEquals("still", get(YR.function(ValuesTest::echo).invoke("still")));
  }

  @Test
  public void getAndWait() throws Exception {
    ObjectRef ready = YR.put(1);
    ObjectRef failed = YR.function(Tally::outOfBounds).invoke();
    assertFails(2002, "seven", failed);
    ObjectRef late = YR.function(Tally::gate).invoke("get-and-wait");
    List<ObjectRef> two = Arrays.asList(late, ready);
    List<ObjectRef> all = Arrays.asList(late, ready, failed);

    assertFails(4005, "Get object timeout", () -> YR.get(late, 0));
    assertFails(4005, "Get object timeout", () -> YR.get(two, 0));
    assertFails(2002, "seven", () -> YR.get(all, -1));
    assertEquals(Arrays.asList(null, 1, null), YR.get(all, 0, true));
    assertFails(1001, "get config timeout (-2) is invalid", () -> YR.get(ready, -2));
    assertFails(1001, "ObjectRef cannot be null", () -> YR.get(null));
    assertFails(1001, "not the ID of an object", new ObjectRef("nonsense"));

    assertEquals(Arrays.asList(ready), YR.wait(two, 1, -1).getReady());
    assertEquals(Arrays.asList(late), YR.wait(two, 2, 0).getUnready());
    assertFails(2002, "seven", () -> YR.wait(all, 2, -1));
    assertFails(1001, "waitNum", () -> YR.wait(two, 0, 1));
    assertFails(1001, "waitNum", () -> YR.wait(two, 3, 1));
    assertFails(1001, "duplicate", () -> YR.wait(Arrays.asList(ready, ready), 1, 1));

    Files.createFile(Paths.get("get-and-wait"));
    assertEquals(Arrays.asList(true, 1), YR.get(two, -1));
  }

  @Test
  public void referencesAreCollectedInAnyOrder() throws Exception {
    InstanceHandler tally = YR.instance(Tally::new).invoke();
    List<ObjectRef> outers = new ArrayList<>();
    for (int i = 0; i < 200; i++) {
      outers.add(YR.put(Arrays.asList(i, tally.function(Tally::twice).invoke(i))));
    }
    Collections.shuffle(outers, new Random(1));
    List<String> ids = new ArrayList<>();
    while (!outers.isEmpty()) {
      ids.add(checkInner((List<?>) get(outers.remove(0)), outers.size() % 40 == 0));
    }
    eventually(
        "all are freed",
        () -> {
          System.gc();
          ids.removeIf(ValuesTest::isGone);
          return ids.isEmpty();
        });
  }

  private static String checkInner(List<?> pair, boolean collect) throws YRException {
    if (collect) {
      System.gc();
    }
    ObjectRef inner = (ObjectRef) pair.get(1);
    assertEquals(2 * (int) pair.get(0), get(inner));
    return inner.getObjId();
  }

  private static boolean isGone(String id) {
    ObjectRef probe = new ObjectRef(id);
    try {
      get(probe);
      return false;
    } catch (YRException e) {
      return e.getErrorCode().getValue() == 4299;
    } finally {
      probe.release();
    }
  }
}
