package org.yuanrong.test;

import static org.junit.Assert.assertEquals;
import static org.junit.Assert.assertNull;
import static org.junit.Assert.assertThrows;

import java.nio.ByteBuffer;
import java.util.UUID;
import org.junit.Test;
import org.yuanrong.Config;
import org.yuanrong.ConfigManager;
import org.yuanrong.api.YR;
import org.yuanrong.datasystem.ConnectOptions;
import org.yuanrong.datasystem.stream.StreamClient;
import org.yuanrong.datasystem.stream.SubscriptionType;
import org.yuanrong.exception.YRException;
import org.yuanrong.stream.Consumer;
import org.yuanrong.stream.Element;
import org.yuanrong.stream.Producer;
import org.yuanrong.stream.ProducerConfig;
import org.yuanrong.stream.SubscriptionConfig;

/** Both sides of the rules of editions. */
public class EditionsTest extends ClusterTest {
  /** What workers run. */
  public static class Remote {
    public static boolean putsNull() throws YRException {
      return YR.get(YR.put(null)) == null;
    }

    public static int sleep(int seconds) throws InterruptedException {
      Thread.sleep(seconds * 1000L);
      return seconds;
    }
  }

  private interface Subscriber {
    AutoCloseable open(String stream) throws Exception;
  }

  private static void rejoin(String edition) throws YRException {
    leave();
    YR.init(Config.builder().edition(edition).build());
  }

  private static Consumer subscribe(String stream, String persistent) throws YRException {
    SubscriptionConfig config = SubscriptionConfig.builder().subscriptionName("billing").build();
    if (persistent != null) {
      config.getExtendConfig().put("persistent", persistent);
    }
    return YR.subscribe(stream, config);
  }

  private static StreamClient streamClient(String edition) {
    ConfigManager node = ConfigManager.getInstance();
    ConnectOptions options =
        new ConnectOptions(node.getServerAddress(), node.getServerAddressPort());
    options.setEdition(edition);
    return new StreamClient(options);
  }

  /** Returns how many elements of a durable stream outlive a consumer that has left one unread. */
  private static int keptAfterClose(Subscriber subscriber) throws Exception {
    String stream = UUID.randomUUID().toString();
    ProducerConfig durable = ProducerConfig.builder().addExtendConfig("durable", "true").build();
    try (Producer producer = YR.createProducer(stream, durable)) {
      AutoCloseable first = subscriber.open(stream);
      producer.send(new Element(0, ByteBuffer.allocate(1)));
      producer.flush();
      first.close();
      try (Consumer second = subscribe(stream, "true")) {
        return second.receive(1, 0).size();
      }
    }
  }

  @Test
  public void theOldDefaults() throws Exception {
    rejoin("0.4");
    assertFails(1001, "null", () -> YR.put(null));
    assertThrows(YRException.class, () -> get(YR.function(Remote::putsNull).invoke()));
    assertFails(4005, "", () -> YR.function(Remote::sleep).invoke(TIMEOUT).get());
    assertEquals(0, keptAfterClose(stream -> subscribe(stream, null)));
    try (StreamClient following = streamClient("");
        StreamClient newer = streamClient("0.5")) {
      assertEquals(
          0, keptAfterClose(s -> following.subscribe(s, "billing", SubscriptionType.STREAM)));
      assertEquals(1, keptAfterClose(s -> newer.subscribe(s, "billing", SubscriptionType.STREAM)));
      assertEquals(0, keptAfterClose(s -> newer.subscribeTransient(s, "billing", false)));
    }
  }

  @Test
  public void theNewDefaults() throws Exception {
    assertFails(1001, "name one of 0.4, 0.5", () -> rejoin("0.3"));
    rejoin("0.5");
    assertNull(YR.get(YR.put(null)));
    assertEquals(true, get(YR.function(Remote::putsNull).invoke()));
    assertEquals(6, YR.function(Remote::sleep).invoke(6).get());
    assertEquals(1, keptAfterClose(stream -> subscribe(stream, null)));
    assertEquals(0, keptAfterClose(stream -> subscribe(stream, "false")));
  }
}
