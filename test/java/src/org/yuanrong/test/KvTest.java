package org.yuanrong.test;

import static java.util.Arrays.asList;
import static org.junit.Assert.assertArrayEquals;
import static org.junit.Assert.assertEquals;
import static org.junit.Assert.assertFalse;
import static org.junit.Assert.assertThrows;
import static org.junit.Assert.assertTrue;

import java.nio.ByteBuffer;
import java.util.List;
import java.util.Random;
import java.util.concurrent.atomic.AtomicInteger;
import org.junit.Test;
import org.yuanrong.ExistenceOpt;
import org.yuanrong.GetParam;
import org.yuanrong.GetParams;
import org.yuanrong.MSetParam;
import org.yuanrong.SetParam;
import org.yuanrong.api.YR;
import org.yuanrong.exception.YRException;
import org.yuanrong.runtime.client.KVManager;
import org.yuanrong.stream.Consumer;
import org.yuanrong.stream.Element;
import org.yuanrong.stream.Producer;
import org.yuanrong.stream.ProducerConfig;
import org.yuanrong.stream.ProducerImpl;
import org.yuanrong.stream.SubscriptionConfig;

/** {@code YR.kv()} and streams. */
public class KvTest extends ClusterTest {
  private static final byte[] ABC = {'a', 'b', 'c'};
  private static final SubscriptionConfig READER =
      SubscriptionConfig.builder().subscriptionName("reader").build();

  private final KVManager kv = KVManager.getSingleton();

  /** Echoes what test_java_data.py has written. Nothing is closed, and nothing may be lost. */
  public static void main(String[] args) throws YRException {
    YR.init();
    YR.kv().set("from-java", YR.kv().get("from-python"), ExistenceOpt.NONE);
    int count = (Integer) YR.kv().read("how-many", 0, Integer.class);
    Producer producer = YR.createProducer("to-python");
    for (Element element : YR.subscribe("to-java", READER).receive(count, TIMEOUT * 1000)) {
      producer.send(element);
    }
  }

  @Test
  public void aPersistentSubscriptionOfAReplicatedStreamOutlivesClose() throws YRException {
    ProducerConfig replicated =
        ProducerConfig.builder().addExtendConfig("replicated", "true").build();
    SubscriptionConfig billing =
        SubscriptionConfig.builder()
            .subscriptionName("billing")
            .addExtendConfig("persistent", "true")
            .build();
    try (Producer producer = YR.createProducer("orders", replicated)) {
      YRException differs = assertThrows(YRException.class, () -> YR.createProducer("orders"));
      assertTrue(differs.getMessage().contains("replicated true"));
      YR.subscribe("orders", billing).close();
      producer.send(new Element(0, ByteBuffer.wrap(new byte[] {7})));
    }
    try (Consumer consumer = YR.subscribe("orders", billing)) {
      assertEquals(1, consumer.receive(TIMEOUT * 1000).size());
    }
    YR.deleteSubscription("orders", "billing");
    assertThrows(YRException.class, () -> YR.deleteSubscription("orders", "billing"));
  }

  @Test
  public void threadsGetWhatTheySet() throws Exception {
    inThreads(
        64,
        () -> {
          String key = Thread.currentThread().getName();
          for (int size : new int[] {1, 513, 4097, 1 << 20}) {
            byte[] value = new byte[size];
            new Random().nextBytes(value);
            kv.set(key, value, new SetParam());
            assertArrayEquals(value, kv.get(key));
          }
          kv.del(key);
          return null;
        });
  }

  @Test
  public void missingKeysAreNullOrAnError() throws Exception {
    List<String> keys = asList("padded", "missing");
    kv.set("padded", ABC, 4, ExistenceOpt.NONE);
    assertArrayEquals(new byte[][] {{'a', 'b', 'c', 0}, null}, kv.get(keys, 0, true).toArray());
    GetParams parts =
        GetParams.builder()
            .getParams(asList(GetParam.builder().offset(1).size(2).build(), new GetParam()))
            .build();
    assertArrayEquals(new byte[][] {{'b', 'c'}, null}, kv.getWithParam(keys, parts, 0).toArray());
    assertFails(
        4005, "partial failed: (1). Failed objects: [ missing ]", () -> kv.get(keys, 0, false));
    assertEquals(asList(), kv.del(keys));
    assertFails(4005, "all failed: (2)", () -> kv.getWithParam(keys, parts, 0));
    assertFails(4005, "Get timeout 0ms", () -> kv.get("padded", 0));
  }

  @Test
  public void newKeysAreWrittenAllOrNone() throws Exception {
    kv.mWriteTx(asList("tx1", "tx2"), asList("text", 2), new MSetParam());
    assertFails(
        4206, "tx2", () -> kv.mWriteTx(asList("tx3", "tx2"), asList(3, 4), new MSetParam()));
    assertEquals(
        asList("text", 2, null),
        kv.read(
            asList("tx1", "tx2", "tx3"),
            0,
            asList(String.class, Integer.class, Integer.class),
            true));
    assertFails(4003, "tx1", () -> kv.read("tx1", 0, int[].class));
  }

  @Test
  public void badArgumentsAreRefused() {
    assertFails(
        1001, "Cannot set a null value to key: k", () -> kv.set("k", null, ExistenceOpt.NONE));
    assertFails(1001, "empty", () -> kv.set("k", new byte[0], ExistenceOpt.NONE));
    assertFails(1001, "key", () -> kv.set(null, ABC, ExistenceOpt.NONE));
    assertFails(
        1001, "ttlSecond", () -> kv.set("k", ABC, SetParam.builder().ttlSecond(-1).build()));
    assertFails(1001, "empty key list", () -> kv.get(asList()));
    assertFails(1001, "timeout", () -> kv.get("k", -2));
    assertThrows(IllegalArgumentException.class, () -> kv.set("k", ABC, -1, ExistenceOpt.NONE));
    assertFails(
        1001, "reserveSize", () -> YR.createProducer("s", new ProducerConfig().setReserveSize(-1)));
    assertFails(
        1001, "page", () -> YR.createProducer("s", new ProducerConfig().setPageSizeByte(5)));
    assertFails(4298, "closed", () -> new ProducerImpl(-7).flush());
  }

  @Test
  public void callbacksRunOnSuccessOnly() throws Exception {
    AtomicInteger calls = new AtomicInteger();
    assertTrue(kv.set("later", ABC, calls::incrementAndGet).get());
    assertFalse(kv.set("a b", ABC, calls::incrementAndGet).get());
    assertEquals("", kv.del("later", calls::incrementAndGet).get());
    assertEquals(asList("a b"), kv.del(asList("later", "a b"), calls::incrementAndGet).get());
    assertEquals(2, calls.get());
  }

  @Test
  public void aStreamComesFromAWorkerInOrder() throws Exception {
    Consumer consumer = YR.subscribe("numbers", READER, true);
    assertEquals(1000, get(YR.function(KvTest::sendNumbers).invoke(1000)));
    List<Element> elements = consumer.receive(1000, TIMEOUT * 1000);
    assertFails(4299, "numbers", () -> YR.deleteStream("numbers"));
    consumer.close();
    YR.deleteStream("numbers");
    assertEquals(1000, elements.size());
    for (Element element : elements) {
      assertEquals(element.getId(), element.getBuffer().getInt());
    }
    assertFails(3003, "Consumer has been closed", () -> consumer.receive(0));
  }

  static int sendNumbers(int count) throws YRException {
    try (Producer producer = YR.createProducer("numbers")) {
      for (int i = 1; i <= count; i++) {
        producer.send(new Element(0, ByteBuffer.allocate(4).putInt(i)));
      }
    }
    return count;
  }
}
