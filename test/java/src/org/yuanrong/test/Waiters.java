package org.yuanrong.test;

import static org.junit.Assert.assertEquals;
import static org.junit.Assert.assertTrue;

import java.nio.ByteBuffer;
import java.util.ArrayList;
import java.util.Arrays;
import java.util.Collections;
import java.util.List;
import java.util.UUID;
import java.util.concurrent.Callable;
import java.util.concurrent.FutureTask;
import org.yuanrong.Config;
import org.yuanrong.api.YR;
import org.yuanrong.call.Items;
import org.yuanrong.exception.YRException;
import org.yuanrong.runtime.client.TypedRef;
import org.yuanrong.stream.Consumer;
import org.yuanrong.stream.Element;
import org.yuanrong.stream.Producer;
import org.yuanrong.stream.SubscriptionConfig;

/**
 * A program that interrupts each kind of wait. Its arguments are "virtual" or "platform", and
 * "obeys" or "ignores".
 */
public final class Waiters {
  private static boolean virtual;

  static int awaitKey(String key) throws YRException {
    System.out.println("the worker waits");
    return YR.kv().get(key, ClusterTest.TIMEOUT).length;
  }

  static int same(int n) {
    return n;
  }

  public static void main(String[] args) throws Exception {
    virtual = args[0].equals("virtual");
    Config config = new Config();
    config.setLogToDriver(true);
    YR.init(config);
    String name = UUID.randomUUID().toString();
    TypedRef<Integer> ref = YR.function(Waiters::awaitKey).call(name);
    Items<Integer> items = YR.function(Waiters::same).items(Integer.class, ref);
    Producer producer = YR.createProducer(name);
    Consumer consumer =
        YR.subscribe(name, SubscriptionConfig.builder().subscriptionName("all").build());
    producer.send(new Element(0, ByteBuffer.allocate(1))); // an interrupt must not lose it
    List<Callable<Object>> waits =
        Arrays.asList( // each gives 1 in the end
            () -> ref.get(-1),
            () -> YR.get(Collections.singletonList(ref), -1).get(0),
            () -> YR.wait(Collections.singletonList(ref), 1, -1).getReady().size(),
            () -> items.nextRef(-1).get(-1),
            () -> YR.kv().get(name, ClusterTest.TIMEOUT).length,
            () -> consumer.receive(2, ClusterTest.TIMEOUT * 1000).size() / 2);

    List<FutureTask<Object>> waiting = new ArrayList<>();
    for (Callable<Object> wait : waits) {
      FutureTask<Object> task =
          new FutureTask<>(
              () -> {
                try {
                  return wait.call();
                } catch (YRException e) {
                  return e.getErrorCode().getValue();
                } finally {
                  assertTrue(Thread.interrupted());
                }
              });
      startWaiting(task).interrupt();
      if (args[1].equals("obeys")) {
        assertEquals("wait " + waiting.size(), 9008, task.get());
        task = new FutureTask<>(wait);
        startWaiting(task);
      }
      waiting.add(task);
    }
    FutureTask<Object> timed =
        new FutureTask<>(() -> ClusterTest.assertFails(4005, "timeout", () -> ref.get(1)));
    start(timed); // it needs the only carrier
    timed.get();

    YR.kv().set(name, new byte[1]);
    producer.send(new Element(0, ByteBuffer.allocate(1)));
    for (FutureTask<Object> task : waiting) {
      assertEquals(1, task.get());
    }
    YR.Finalize();
  }

  private static Thread startWaiting(Runnable body) throws Exception {
    Thread thread = start(body);
    ClusterTest.eventually(
        "the thread waits",
        () ->
            virtual
                ? thread.getState().name().endsWith("WAITING")
                : Arrays.toString(thread.getStackTrace())
                    .matches("[^,]*org.yuanrong.jni[^,]*Native.*"));
    return thread;
  }

  private static Thread start(Runnable body) throws Exception {
    if (virtual) {
      return (Thread)
          Thread.class.getMethod("startVirtualThread", Runnable.class).invoke(null, body);
    }
    Thread thread = new Thread(body);
    thread.setDaemon(true);
    thread.start();
    return thread;
  }
}
