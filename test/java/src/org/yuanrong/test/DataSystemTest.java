package org.yuanrong.test;

import static java.util.Arrays.asList;
import static org.junit.Assert.assertEquals;
import static org.junit.Assert.assertFalse;
import static org.junit.Assert.assertNull;
import static org.junit.Assert.assertThrows;
import static org.junit.Assert.assertTrue;

import java.nio.ByteBuffer;
import java.nio.ReadOnlyBufferException;
import java.util.List;
import java.util.Random;
import java.util.concurrent.CountDownLatch;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.atomic.AtomicInteger;
import org.junit.Test;
import org.junit.function.ThrowingRunnable;
import org.yuanrong.datasystem.ConnectOptions;
import org.yuanrong.datasystem.Context;
import org.yuanrong.datasystem.DataSystemException;
import org.yuanrong.datasystem.LockLostException;
import org.yuanrong.datasystem.WriteMode;
import org.yuanrong.datasystem.kv.KVClient;
import org.yuanrong.datasystem.kv.KeyLock;
import org.yuanrong.datasystem.kv.SetParam;
import org.yuanrong.datasystem.object.Buffer;
import org.yuanrong.datasystem.object.CreateParam;
import org.yuanrong.datasystem.object.ObjectClient;
import org.yuanrong.datasystem.stream.Consumer;
import org.yuanrong.datasystem.stream.Consumer.StatisticsMessage;
import org.yuanrong.datasystem.stream.Element;
import org.yuanrong.datasystem.stream.Producer;
import org.yuanrong.datasystem.stream.StreamClient;
import org.yuanrong.datasystem.stream.StreamStorage;
import org.yuanrong.datasystem.stream.SubscriptionType;
import org.yuanrong.runtime.Session;

/** What Java adds to the data system's C++ clients: byte buffers, exceptions and the collector. */
public class DataSystemTest extends ClusterTest {
  private static ConnectOptions node() {
    String[] address = Session.find().info("address").split(":");
    ConnectOptions options = new ConnectOptions(address[0], Integer.parseInt(address[1]));
    options.setConnectTimeout(30_000);
    return options;
  }

  private static ByteBuffer bytes(int size) {
    byte[] bytes = new byte[size];
    new Random(size).nextBytes(bytes);
    return ByteBuffer.wrap(bytes);
  }

  private static void assertStatus(int status, ThrowingRunnable action) {
    DataSystemException e = assertThrows(DataSystemException.class, action);
    assertEquals(e.getMessage(), status, e.getErrorCode());
  }

  @Test
  public void countersAndConditionalWrites() {
    try (KVClient client = new KVClient(node())) {
      SetParam hour = new SetParam();
      hour.setTtlSecond(3600);
      assertEquals(Long.MAX_VALUE, client.increment("state:n", Long.MAX_VALUE, hour));
      assertStatus(12, () -> client.increment("state:n", 1));
      assertEquals(55, client.timeToLive("state:n").get().toMinutes(), 5);

      ByteBuffer me = ByteBuffer.allocateDirect(4096).put(bytes(4096));
      assertTrue(client.setIfAbsent("state:lock", me));
      assertFalse(client.setIfAbsent("state:lock", bytes(1)));
      assertFalse(client.timeToLive("state:lock").isPresent());
      assertEquals(asList("state:lock", "state:n"), client.listKeys("state:"));
      for (ByteBuffer invalid : asList(null, bytes(0), bytes(4097))) {
        assertStatus(2, () -> client.compareAndSet("state:lock", me, invalid));
      }
      assertTrue(client.compareAndSet("state:lock", bytes(4096), bytes(2)));
      assertFalse(client.compareAndDelete("state:lock", me));
      assertTrue(client.compareAndDelete("state:lock", bytes(2)));
      assertStatus(3, () -> client.timeToLive("state:lock"));
    }
  }

  @Test
  public void updatesAreDurableUnlessAModeIsSet() {
    ConnectOptions options = node();
    options.setEdition("0.5");
    try (KVClient client = new KVClient(options)) {
      SetParam param = new SetParam();
      param.setTtlSecond(3600);
      client.increment("promise:n", 1, param);
      for (WriteMode mode : WriteMode.values()) {
        param.setWriteMode(mode);
        assertEquals(1, client.increment("promise:" + mode, 1, param));
        assertEquals(2, client.increment("promise:" + mode, 1, new SetParam()));
        boolean isDurable = mode == WriteMode.DURABLE || mode == WriteMode.WRITE_THROUGH_L2_CACHE;
        if (isDurable || mode == WriteMode.NONE_L2_CACHE) {
          client.increment("promise:n", 1, param);
        } else {
          assertStatus(2, () -> client.increment("promise:n", 1, param));
        }
      }
    }
  }

  @Test
  public void aLockHasOneHolderWhoIsToldOfItsLoss() throws InterruptedException {
    try (KVClient client = new KVClient(node())) {
      long fence;
      try (KeyLock lock = client.lock("turns")) {
        fence = lock.fence();
        assertStatus(19, () -> client.lock("turns", 30, 10));
        assertTrue(lock.isHeld());
      }
      assertStatus(2, () -> client.lock("turns", -1, 0));
      KeyLock next = client.lock("turns", 1, Long.MAX_VALUE);
      assertTrue(next.fence() > fence);
      CountDownLatch lost = new CountDownLatch(1);
      next.onLost(lost::countDown);
      client.del("turns");
      assertTrue(lost.await(1, TimeUnit.MINUTES));
      assertThrows(LockLostException.class, next::close);
      assertFalse(next.isHeld());
    }
  }

  @Test
  public void everyKindOfBufferIsSentFromZeroToItsLimit() {
    try (KVClient client = new KVClient(node())) {
      for (int size : new int[] {10, 65_535, 65_536, 2 << 20}) {
        ByteBuffer slice = ByteBuffer.allocate(size + 9).putInt(7).slice();
        for (ByteBuffer buffer :
            asList(ByteBuffer.allocate(size + 5), ByteBuffer.allocateDirect(size + 5), slice)) {
          buffer.put(bytes(size)).limit(size);
          for (ByteBuffer value : asList(buffer, buffer.asReadOnlyBuffer())) {
            String key = client.generateKey();
            client.set(key, value);
            assertEquals(asList(null, bytes(size)), client.get(asList("nowhere", key)));
            assertEquals(size, client.get(key).capacity());
            assertEquals(size >= 65_536, client.get(key).isDirect());
            client.del(key);
          }
        }
      }
    }
  }

  @Test
  public void failuresHaveTheirStatus() {
    KVClient client = new KVClient(node());
    assertStatus(3, () -> client.get("nowhere", 10));
    assertStatus(2, () -> client.set("a b", bytes(1)));
    assertStatus(2, () -> client.set("k", null));
    assertStatus(2, () -> client.set("k", ByteBuffer.allocateDirect(0)));
    assertStatus(2, () -> client.get(asList("k", null)));
    assertStatus(2, () -> new SetParam().setTtlSecond(1L << 32));
    assertStatus(2, () -> Context.setTraceId("a|b"));
    assertStatus(2, () -> new StreamClient(new ConnectOptions("127.0.0.1", -1)));
    client.close();
    client.close();
    assertStatus(8, () -> client.get("k"));
  }

  @Test
  public void aPersistentSubscriptionOfAReplicatedStreamOutlivesClose() {
    try (StreamClient client = new StreamClient(node());
        Producer producer = client.createProducer("invoices", StreamStorage.REPLICATED)) {
      assertStatus(2, () -> client.createProducer("invoices", StreamStorage.MEMORY));
      client.createProducer("invoices", StreamStorage.DURABLE).close(); // it joins the stream
      client.subscribePersistent("invoices", "billing", false).close();
      producer.send(bytes(3));
      producer.flush();
      try (Consumer consumer = client.subscribePersistent("invoices", "billing", false)) {
        assertEquals(1, consumer.receive(60_000).size());
        assertStatus(3006, () -> client.deleteSubscription("invoices", "billing"));
      }
      client.deleteSubscription("invoices", "billing");
    }
  }

  @Test
  public void aViewOutlivesItsBufferItsObjectAndItsClient() {
    ObjectClient client = new ObjectClient(node());
    client.gIncreaseRef(asList("frame"));
    Buffer made = client.create("frame", 2 << 20, new CreateParam());
    made.wLatch();
    made.memoryCopy(bytes(2 << 20));
    ByteBuffer written = made.mutableData();
    made.seal();
    made.unWLatch();
    assertStatus(2000, made::publish);
    List<Buffer> found = client.get(asList("frame", "nowhere"), 0);
    assertNull(found.get(1));
    ByteBuffer read = found.get(0).immutableData().slice();
    found.get(0).close();
    made.close();
    client.close();
    System.gc();
    try (ObjectClient other = new ObjectClient(node())) {
      assertStatus(3, () -> other.get(asList("frame"), 0));
      other.put("successor", ByteBuffer.allocate(2 << 20), new CreateParam());
    }
    written.putLong(0);
    assertEquals(bytes(2 << 20), read);
    assertThrows(ReadOnlyBufferException.class, () -> read.putLong(0));
    assertStatus(8, made::mutableData);
  }

  @Test
  public void forgottenViewsGiveTheirMemoryBack() {
    try (KVClient client = new KVClient(node())) {
      ByteBuffer value = ByteBuffer.allocateDirect(32 << 20);
      for (int i = 0; i < 40; i++) { // more than the node has
        client.set("churn", value.putInt(0, i));
        assertEquals(i, client.get("churn").getInt());
      }
      client.del("churn");
    }
  }

  @Test
  public void theCollectorClosesWhatIsForgotten() throws Exception {
    try (StreamClient streams = new StreamClient(node());
        ObjectClient objects = new ObjectClient(node())) {
      streams.subscribe("forgotten", "reader", SubscriptionType.STREAM);
      new ObjectClient(node()).gIncreaseRef(asList("forgotten"));
      eventually(
          "both are closed",
          () -> {
            System.gc();
            return streams.queryGlobalConsumerNum("forgotten") == 0
                && objects.queryGlobalRefNum("forgotten") == 0;
          });
    }
  }

  @Test
  public void aClientMayBeClosedUnderItsThreads() throws Exception {
    KVClient client = new KVClient(node());
    ByteBuffer value = bytes(70_000);
    client.set("busy", value);
    AtomicInteger reads = new AtomicInteger();
    inThreads(
        16,
        () -> {
          assertStatus(
              8,
              () -> {
                while (true) {
                  assertEquals(value, client.get("busy"));
                  if (reads.incrementAndGet() == 200) {
                    client.close();
                  }
                }
              });
          return null;
        });
  }

  @Test
  public void aLargeElementStaysReadableAfterItsStreamIsGone() {
    StreamClient client = new StreamClient(node());
    Producer producer = client.createProducer("frames");
    Consumer consumer = client.subscribe("frames", "reader", SubscriptionType.STREAM);
    producer.send(bytes(5));
    producer.send(bytes(1 << 20), TIMEOUT * 1000);
    List<Element> elements = consumer.receive(2, TIMEOUT * 1000);
    ByteBuffer large = elements.get(1).getBuffer();
    assertTrue(large.isDirect());
    assertEquals(bytes(1 << 20), large);
    consumer.ack(1);
    StatisticsMessage statistics = new StatisticsMessage();
    consumer.getStatisticsMessage(statistics);
    assertEquals(2, statistics.getTotalElements().intValue());
    assertEquals(1, statistics.getNotProcessedElements().intValue());
    consumer.ack(2);
    producer.close();
    consumer.close();
    assertStatus(3009, producer::close);
    assertStatus(3009, () -> consumer.receive(0));
    client.deleteStream("frames");
    client.close();
    System.gc();
    assertEquals(bytes(5), elements.get(0).getBuffer());
    large.get(new byte[1 << 20]); // any bytes, but no crash
  }
}
