import java.io.File;
import java.io.FileInputStream;
import java.io.IOException;
import java.io.InputStream;
import java.nio.file.Files;
import java.nio.file.Paths;
import java.util.ArrayList;
import java.util.List;
import java.util.Properties;
import java.util.concurrent.Callable;
import org.yuanrong.Config;
import org.yuanrong.api.YR;
import org.yuanrong.call.InstanceHandler;
import org.yuanrong.runtime.client.ObjectRef;

/** Empty calls and new instances. The argument is the file that RayCalls wrote, if it has run. */
public class Calls {
  private static final int BATCH = 5000;
  private static final Properties RAY = new Properties();

  public static int function() {
    return 0;
  }

  public int method() {
    return 0;
  }

  public static String process() throws IOException {
    return new File("/proc/self").getCanonicalPath();
  }

  public static void main(String[] args) throws Exception {
    if (new File(args[0]).exists()) {
      try (InputStream in = new FileInputStream(args[0])) {
        RAY.load(in);
      }
    }
    double floor = Echo.measure(0);
    double hop = Echo.measure(1) - floor;
    report("echo", floor, "the floor");
    report("hop", hop, "what a process in between adds to it");
    Config config = new Config();
    config.setEdition("0.6");
    YR.init(config);
    starts();
    InstanceHandler instance = YR.instance(Calls::new).invoke();
    Callable<ObjectRef> method = () -> instance.function(Calls::method).invoke();
    calls("method", method, floor + hop);
    calls("function", () -> YR.function(Calls::function).invoke(), floor + hop);

    YR.get(instance.function(Allocations::begin).invoke());
    Allocations.begin();
    for (int i = 0; i < 100; i++) {
      batch(method);
    }
    System.out.println("the driver allocates " + Allocations.end(100 * BATCH));
    System.out.println(
        "the worker allocates " + YR.get(instance.function(Allocations::end).invoke(100 * BATCH)));
    YR.Finalize();
  }

  private static void calls(String what, Callable<ObjectRef> call, double relayed)
      throws Exception {
    double async = Timing.mean(2, () -> batch(call)) / BATCH;
    report("async " + what, async, String.format("%.0f a second", 1e6 / async));
    double released = Timing.mean(1, () -> batch(call).forEach(ObjectRef::release)) / BATCH;
    report("  with release()", released, String.format("%.0f a second", 1e6 / released));
    double sync = Timing.median(1, () -> YR.get(call.call()));
    report("sync " + what, sync, String.format("%.2f x the floor and a hop", sync / relayed));
  }

  private static void starts() throws Exception {
    report("first instance", start(1, 0), "to its first result, on a node without a JVM");
    Thread.sleep(2000); // the node writes its archive of classes
    report("instances in a row", start(10, 0), "each when the last has ended");
    report("new instance", start(3, 700), "with a spare JVM");
    Thread.sleep(700);
    InstanceHandler idle = YR.instance(Calls::new).invoke();
    for (String line :
        Files.readAllLines(
            Paths.get(YR.get(idle.function(Calls::process).invoke()) + "/smaps_rollup"))) {
      String[] words = line.split(":? +");
      if (words[0].matches("Rss|Pss")) {
        System.out.printf("idle worker, %-7s %10d MiB%n", words[0], Long.parseLong(words[1]) >> 10);
      }
    }
    idle.terminate(true);
  }

  private static double start(int count, int pauseMs) throws Exception {
    List<Double> times = new ArrayList<>();
    for (int i = 0; i < count; i++) {
      Thread.sleep(pauseMs);
      long start = System.nanoTime();
      InstanceHandler instance = YR.instance(Calls::new).invoke();
      YR.get(instance.function(Calls::method).invoke());
      times.add((System.nanoTime() - start) / 1e3);
      instance.terminate(true);
    }
    return Timing.median(times);
  }

  private static List<ObjectRef> batch(Callable<ObjectRef> call) throws Exception {
    List<ObjectRef> results = new ArrayList<>(BATCH);
    for (int i = 0; i < BATCH; i++) {
      results.add(call.call());
    }
    YR.get(results, -1);
    return results;
  }

  private static void report(String name, double micros, String remark) {
    System.out.printf("%-20s %10.2f us  %s", name, micros, remark);
    if (RAY.containsKey(name)) {
      double ray = Double.parseDouble(RAY.getProperty(name));
      System.out.printf("; Ray takes %.0f us, %.1f x as long", ray, ray / micros);
    }
    System.out.println();
  }
}
