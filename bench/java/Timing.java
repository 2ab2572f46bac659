import java.util.ArrayList;
import java.util.Collections;
import java.util.List;

/** How every side is timed. */
final class Timing {
  private static final long SECOND = 1_000_000_000;

  interface Work {
    void run() throws Exception;
  }

  private Timing() {}

  /**
   * Repeats the work for so long to warm up, as long again to measure, and returns its median in
   * microseconds.
   */
  static double median(int seconds, Work work) throws Exception {
    return median(repeat(seconds, work));
  }

  /** The same with the mean, for rates: the collector's pauses count. */
  static double mean(int seconds, Work work) throws Exception {
    return repeat(seconds, work).stream().mapToDouble(time -> time).average().orElseThrow();
  }

  private static List<Double> repeat(int seconds, Work work) throws Exception {
    List<Double> times = new ArrayList<>();
    for (int round = 0; round < 2; round++) {
      times.clear();
      for (long end = System.nanoTime() + seconds * SECOND; System.nanoTime() < end; ) {
        times.add(once(work));
      }
    }
    return times;
  }

  static double median(List<Double> times) {
    Collections.sort(times);
    return times.get(times.size() / 2);
  }

  static double once(Work work) throws Exception {
    long start = System.nanoTime();
    work.run();
    return (System.nanoTime() - start) / 1e3;
  }
}
