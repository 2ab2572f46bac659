package org.yuanrong.test;

import static org.junit.Assert.assertEquals;
import static org.junit.Assert.assertThrows;
import static org.junit.Assert.assertTrue;

import com.fasterxml.jackson.annotation.JsonTypeInfo;
import java.io.IOException;
import java.io.Serializable;
import java.nio.file.Files;
import java.nio.file.Paths;
import java.util.ArrayDeque;
import java.util.ArrayList;
import java.util.Arrays;
import java.util.Collection;
import java.util.Collections;
import java.util.HashMap;
import java.util.HashSet;
import java.util.Hashtable;
import java.util.LinkedHashMap;
import java.util.LinkedList;
import java.util.List;
import java.util.Map;
import java.util.PriorityQueue;
import java.util.Properties;
import java.util.Random;
import java.util.TreeMap;
import java.util.TreeSet;
import java.util.Vector;
import java.util.concurrent.ArrayBlockingQueue;
import java.util.concurrent.ConcurrentHashMap;
import java.util.concurrent.ConcurrentLinkedDeque;
import java.util.concurrent.ConcurrentLinkedQueue;
import java.util.concurrent.ConcurrentSkipListMap;
import java.util.concurrent.ConcurrentSkipListSet;
import java.util.concurrent.CopyOnWriteArrayList;
import java.util.concurrent.CopyOnWriteArraySet;
import java.util.concurrent.LinkedBlockingDeque;
import java.util.concurrent.LinkedBlockingQueue;
import java.util.concurrent.LinkedTransferQueue;
import java.util.concurrent.PriorityBlockingQueue;
import java.util.stream.Collectors;
import org.junit.Before;
import org.junit.Test;
import org.yuanrong.Config;
import org.yuanrong.api.YR;
import org.yuanrong.call.InstanceHandler;
import org.yuanrong.exception.YRException;
import org.yuanrong.jni.Local;
import org.yuanrong.serialization.Decoder;
import org.yuanrong.serialization.Serializer;

/** Another thread changes a collection while it is written. It arrives whole, or writing fails. */
public class ChangingCollectionsTest extends ClusterTest {
  private static final String WHOLE = "whole";
  private static final String REFUSED = "refused";

  /** One change by another thread, which happens when so many items have been written. */
  static final class Change {
    static volatile Change next;

    final Thread thread;
    int itemsLeft;

    Change(int itemsLeft, Runnable action) {
      this.itemsLeft = itemsLeft;
      thread = new Thread(action);
      next = this;
    }

    static void beforeItem() {
      Change change = next;
      if (change != null && change.itemsLeft-- == 0) {
        change.thread.start();
        while (change.thread.getState() == Thread.State.RUNNABLE) { // until it ends or needs a lock
          Thread.yield();
        }
      }
    }

    void finish() throws InterruptedException {
      next = null;
      thread.join();
    }
  }

  static final class Item implements Serializable, Comparable<Item> {
    private static final long serialVersionUID = 1L;

    final int number;

    Item(int number) {
      this.number = number;
    }

    public int getNumber() {
      Change.beforeItem();
      return number;
    }

    private Object writeReplace() {
      Change.beforeItem();
      return this;
    }

    @Override
    public int compareTo(Item other) {
      return number - other.number;
    }

    @Override
    public boolean equals(Object other) {
      return other instanceof Item && ((Item) other).number == number;
    }

    @Override
    public int hashCode() {
      return number;
    }
  }

  static final class Sessions extends ConcurrentHashMap<Object, Object> {
    private static final long serialVersionUID = 1L;
  }

  static final class Index extends HashMap<Object, Object> {
    private static final long serialVersionUID = 1L;
  }

  static List<Object> threadSafe() {
    return Arrays.asList(
        new ConcurrentHashMap<>(),
        new Sessions(),
        ConcurrentHashMap.newKeySet(),
        Collections.newSetFromMap(new ConcurrentHashMap<>()),
        new ConcurrentSkipListMap<>(),
        new ConcurrentSkipListMap<>().headMap(new Item(100)),
        new ConcurrentSkipListSet<>(),
        new ConcurrentLinkedQueue<>(),
        new ConcurrentLinkedDeque<>(),
        new CopyOnWriteArrayList<>(),
        new CopyOnWriteArraySet<>(),
        new ArrayBlockingQueue<>(8),
        new LinkedBlockingQueue<>(),
        new LinkedBlockingDeque<>(),
        new LinkedTransferQueue<>(),
        new PriorityBlockingQueue<>(),
        new Vector<>(),
        new Hashtable<>(),
        new Properties(),
        Collections.synchronizedList(new ArrayList<>()),
        Collections.synchronizedMap(new LinkedHashMap<>()),
        Collections.synchronizedSortedMap(new TreeMap<>()),
        Collections.synchronizedSortedSet(new TreeSet<>()));
  }

  static List<Object> plain() {
    return Arrays.asList(
        new ArrayList<>(),
        new LinkedList<>(),
        new ArrayDeque<>(),
        new HashSet<>(),
        new HashMap<>(),
        new LinkedHashMap<>(),
        new Index(),
        new TreeMap<>(),
        new TreeSet<>(),
        new PriorityQueue<>());
  }

  @SuppressWarnings("unchecked")
  static Collection<Object> itemsOf(Object container) {
    return container instanceof Map
        ? ((Map<Object, ?>) container).keySet()
        : (Collection<Object>) container;
  }

  @SuppressWarnings("unchecked")
  static void add(Object container, int number) {
    if (container instanceof Map) {
      ((Map<Object, Object>) container).put(new Item(number), "value");
    } else {
      itemsOf(container).add(new Item(number));
    }
  }

  static String describe(Object container) {
    return itemsOf(container).stream()
        .map(item -> item == null ? "null" : "" + ((Item) item).number)
        .sorted()
        .collect(Collectors.joining());
  }

  /** Fills a container with 2, 4, 6 and 8, and plans to add or to remove one item. */
  static Change fillAndPlan(Object container, Random random) {
    for (int number = 2; number <= 8; number += 2) {
      add(container, number);
    }
    int number = 1 + random.nextInt(9);
    return new Change(
        random.nextInt(6),
        () -> {
          if (!itemsOf(container).remove(new Item(number))) {
            add(container, number);
          }
        });
  }

  public static class Shop {
    static String afterChange;

    Object container;
    Object cycle;
    List<String> stock;

    public String saveAndLoad(boolean isPlain, int kind, int seed) throws Exception {
      container = (isPlain ? plain() : threadSafe()).get(kind);
      cycle = seed % 2 == 0 ? this : null;
      stock = new ArrayList<>(Arrays.asList("tea", "rice"));
      Change change = fillAndPlan(container, new Random(new Random(100L * kind + seed).nextLong()));
      try {
        YR.saveState();
      } catch (YRException e) {
        return e.getMessage().contains("another thread") ? REFUSED : e.getMessage();
      } finally {
        change.finish();
      }
      afterChange = describe(container);
      try {
        YR.loadState();
      } catch (YRException e) {
        return e.getMessage();
      }
      return WHOLE;
    }

    public String check() {
      Object loaded = stock;
      if (!Arrays.asList("tea", "rice").equals(loaded)) {
        return "the stock is " + loaded;
      }
      String items = describe(container);
      return items.equals("2468") || items.equals(afterChange) ? WHOLE : "the items are " + items;
    }
  }

  @Before
  @Override
  public void join() throws YRException {
    join(Config.builder().edition("0.5").build());
  }

  @Test
  public void savedStateIsWholeOrRefused() throws Exception {
    List<String> wrong = new ArrayList<>();
    for (boolean isPlain : new boolean[] {false, true}) {
      List<Object> kinds = isPlain ? plain() : threadSafe();
      InstanceHandler shop = YR.instance(Shop::new).invoke();
      for (int kind = 0; kind < kinds.size(); kind++) {
        for (int seed = 0; seed < (System.getenv("YR_LONG") == null ? 8 : 100); seed++) {
          Object outcome = get(shop.function(Shop::saveAndLoad).invoke(isPlain, kind, seed));
          if (outcome.equals(WHOLE)) {
            outcome = get(shop.function(Shop::check).invoke());
          }
          if (!outcome.equals(WHOLE) && !(isPlain && outcome.equals(REFUSED))) {
            wrong.add(kinds.get(kind).getClass().getName() + ", seed " + seed + ": " + outcome);
          }
        }
      }
      shop.terminate();
    }
    assertEquals("", String.join("\n", wrong));
  }

  @Test
  public void argumentsAndObjectsAreWhole() throws Exception {
    for (int seed = 0; seed < 12; seed++) {
      Object map = new ConcurrentHashMap<>();
      Change change = fillAndPlan(map, new Random(new Random(seed).nextLong()));
      Object[] sent = {map, "last"};
      Object[] received =
          (Object[])
              get(
                  seed % 2 == 0
                      ? YR.put(sent)
                      : YR.function(ValuesTest::echo).invoke(new Object[] {sent}));
      change.finish();
      assertTrue(Arrays.asList("2468", describe(map)).contains(describe(received[0])));
      assertEquals("last", received[1]);
    }
  }

  @Test
  public void listsAreWholeForOtherLanguages() throws Exception {
    for (List<Object> list :
        Arrays.<List<Object>>asList(
            new CopyOnWriteArrayList<>(),
            new Vector<>(),
            new ArrayList<>(),
            Collections.synchronizedList(new ArrayList<>()))) {
      add(list, 2);
      add(list, 4);
      Change change = new Change(0, () -> list.add(0, new Item(1)));
      byte[] bytes = Serializer.serialize(list);
      change.finish();
      assertEquals("[[2], [4]]", Serializer.deserialize(bytes, null).toString());
    }
  }

  static final class Typed {
    @JsonTypeInfo(use = JsonTypeInfo.Id.NAME, include = JsonTypeInfo.As.WRAPPER_ARRAY)
    final ArrayList<Item> items = new ArrayList<>(Arrays.asList(new Item(2)));
  }

  @Test
  public void copiedListsKeepTheirAnnotations() throws Exception {
    assertEquals(
        "[[[ChangingCollectionsTest$Item, [2]]]]",
        Serializer.deserialize(Serializer.serialize(new Typed()), null).toString());
  }

  /** yr 0.5.0 wrote the file from a list of a map and a list, while the map got one more entry. */
  @Test
  public void spoiledStateIsNotLoaded() throws Exception {
    try (Decoder state = Decoder.open(Object.class, false)) {
      String folder = System.getProperty("testdata");
      Local.read(Files.readAllBytes(Paths.get(folder, "values", "java-state-spoiled.bin")), state);
      state.elements();
      state.read(boolean.class);
      state.read(String.class);
      IOException e = assertThrows(IOException.class, () -> state.readState(List.class, false));
      assertTrue(e.getMessage(), e.getMessage().contains("it is damaged"));
    }
  }
}
