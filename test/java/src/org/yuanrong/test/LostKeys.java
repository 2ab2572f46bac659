package org.yuanrong.test;

import static java.util.Arrays.asList;
import static org.junit.Assert.assertEquals;
import static org.junit.Assert.assertThrows;

import java.nio.ByteBuffer;
import java.util.List;
import org.yuanrong.datasystem.ConnectOptions;
import org.yuanrong.datasystem.KeyLostException;
import org.yuanrong.datasystem.kv.KVClient;

/** Meets the lost key "cart:1", and accepts the loss. */
public final class LostKeys {
  private LostKeys() {}

  public static void main(String[] args) {
    try (KVClient client = new KVClient(new ConnectOptions(args[0], Integer.parseInt(args[1])))) {
      List<String> batch = asList("missing", "kept", "cart:1");
      client.set("kept", ByteBuffer.allocate(1));
      assertThrows(KeyLostException.class, () -> client.get("cart:1"));
      assertThrows(KeyLostException.class, () -> client.get(batch));
      client.acceptLoss();
      assertEquals(asList(null, ByteBuffer.allocate(1), null), client.get(batch));
    }
  }
}
