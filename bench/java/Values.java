import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Paths;
import java.util.ArrayList;
import java.util.List;
import java.util.Random;
import org.yuanrong.Config;
import org.yuanrong.api.YR;
import org.yuanrong.call.InstanceHandler;
import org.yuanrong.runtime.client.ObjectRef;

/**
 * Calls with a small object graph, and an array of 80 MiB beside a memcpy. Workers have the default
 * heap.
 */
public class Values {
  private static final int LENGTH = 10 << 20;

  private double[] kept;

  public static class Line {
    public String product = "pen";
    public long cents = 250;
  }

  public List<Line> echo(List<Line> lines) {
    return lines;
  }

  public double[] numbers() {
    if (kept == null) {
      kept = new Random(1).doubles(LENGTH).toArray();
    }
    return kept;
  }

  public int length(double[] numbers) {
    return numbers.length;
  }

  /** Returns a size from /proc/self/status, in MiB. */
  public int memory(String name) throws IOException {
    String status = Files.readString(Paths.get("/proc/self/status"));
    return Integer.parseInt(status.split(name + ":\\s+")[1].split(" ")[0]) >> 10;
  }

  public static void main(String[] args) throws Exception {
    for (String edition : List.of("0.4", "0.5")) {
      YR.init(Config.builder().edition(edition).build());
      InstanceHandler worker = YR.instance(Values::new).invoke();
      List<Line> lines = new ArrayList<>(List.of(new Line(), new Line(), new Line()));
      double micros = Timing.median(4, () -> read(worker.function(Values::echo).invoke(lines)));
      System.out.printf(
          "%-20s %10.2f us  there and back, edition %s%n", "3 beans", micros, edition);
      if (edition.equals("0.5")) {
        arrays(worker);
      }
      YR.Finalize();
    }
  }

  private static void arrays(InstanceHandler worker) throws Exception {
    int before = (int) read(worker.function(Values::memory).invoke("RssAnon"));
    read(worker.function(Values::numbers).invoke());
    System.out.printf(
        "a worker that returns 80 MiB grows by %d MiB with the array, and writes %d MiB of shared"
            + " memory%n",
        (int) read(worker.function(Values::memory).invoke("RssAnon")) - before,
        read(worker.function(Values::memory).invoke("RssShmem")));

    double[] numbers = new Values().numbers();
    double[][] copy = {new double[LENGTH]};
    double memcpy = Timing.median(1, () -> System.arraycopy(numbers, 0, copy[0], 0, LENGTH));
    report("memcpy", memcpy, memcpy);
    report("clone", Timing.median(1, () -> copy[0] = numbers.clone()), memcpy);
    report("put", Timing.median(1, () -> YR.put(numbers).release()), memcpy);
    ObjectRef stored = YR.put(numbers);
    report("get", Timing.median(1, () -> YR.get(stored)), memcpy);
    report(
        "argument",
        Timing.median(1, () -> read(worker.function(Values::length).invoke(numbers))),
        memcpy);
    report(
        "result", Timing.median(1, () -> read(worker.function(Values::numbers).invoke())), memcpy);
  }

  private static Object read(ObjectRef ref) throws Exception {
    Object value = YR.get(ref);
    ref.release();
    return value;
  }

  private static void report(String name, double micros, double memcpy) {
    System.out.printf(
        "80 MiB, %-12s %10.2f ms  %.2f x a memcpy%n", name, micros / 1e3, micros / memcpy);
  }
}
