import java.io.File;
import java.net.Socket;
import java.nio.ByteBuffer;
import java.util.ArrayList;
import java.util.Arrays;
import java.util.List;
import org.newsclub.net.unix.AFUNIXSocket;
import org.newsclub.net.unix.AFUNIXSocketAddress;
import org.yuanrong.Config;
import org.yuanrong.ExistenceOpt;
import org.yuanrong.api.YR;
import org.yuanrong.datasystem.kv.KVClient;
import redis.clients.jedis.Jedis;

/**
 * Keys of 64 bytes beside Jedis: one call after the other, in short turns so that both meet the
 * same machine.
 */
final class Keys {
  private static final int TURNS = 15; // after as many to warm up
  private static final long TURN_NANOS = 40_000_000;

  public static void main(String[] args) throws Exception {
    Socket socket =
        AFUNIXSocket.connectTo(AFUNIXSocketAddress.of(new File(System.getenv("REDIS_SOCKET"))));
    Config config = new Config();
    config.setEdition("0.6");
    YR.init(config);
    try (Jedis redis = new Jedis(() -> socket);
        KVClient client = new KVClient()) {
      byte[] value = new byte[64];
      ByteBuffer buffer = ByteBuffer.wrap(value);
      String[] keys = new String[64];
      byte[][] names = new byte[keys.length][];
      for (int i = 0; i < keys.length; i++) {
        keys[i] = "key:" + i;
        names[i] = keys[i].getBytes();
        client.set(keys[i], buffer);
        redis.set(names[i], value);
      }
      System.out.println(
          "| microseconds, 64 B | yr p50 | Jedis p50 | x Jedis |\n|---|---|---|---|");
      compare(
          "YR.kv().set",
          () -> YR.kv().set(keys[0], value, ExistenceOpt.NONE),
          () -> redis.set(names[0], value));
      compare("YR.kv().get", () -> YR.kv().get(keys[0]), () -> redis.get(names[0]));
      compare("YR.kv().get x 64", () -> YR.kv().get(Arrays.asList(keys)), () -> redis.mget(names));
      compare("KVClient.set", () -> client.set(keys[0], buffer), () -> redis.set(names[0], value));
      compare("KVClient.get", () -> client.get(keys[0]), () -> redis.get(names[0]));
      compare("KVClient.get x 64", () -> client.get(Arrays.asList(keys)), () -> redis.mget(names));
    }
    YR.Finalize();
  }

  private static void compare(String name, Timing.Work ours, Timing.Work theirs) throws Exception {
    List<Double> ourTimes = new ArrayList<>();
    List<Double> theirTimes = new ArrayList<>();
    for (int turn = -TURNS; turn < TURNS; turn++) {
      repeat(ours, turn < 0 ? new ArrayList<>() : ourTimes);
      repeat(theirs, turn < 0 ? new ArrayList<>() : theirTimes);
    }
    double yr = Timing.median(ourTimes);
    double jedis = Timing.median(theirTimes);
    System.out.printf("| %-18s | %6.1f | %9.1f | %7.2f |%n", name, yr, jedis, jedis / yr);
  }

  private static void repeat(Timing.Work work, List<Double> times) throws Exception {
    for (long end = System.nanoTime() + TURN_NANOS; System.nanoTime() < end; ) {
      times.add(Timing.once(work));
    }
  }
}
