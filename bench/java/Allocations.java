import com.sun.management.ThreadMXBean;
import java.io.IOException;
import java.lang.management.ManagementFactory;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Instant;
import java.util.Map;
import java.util.TreeMap;
import jdk.jfr.Recording;
import jdk.jfr.consumer.RecordedEvent;
import jdk.jfr.consumer.RecordingFile;

/**
 * What a thread allocates: how much by the JVM's counter, and of which classes by JFR's samples.
 */
public final class Allocations {
  private static Recording recording;
  private static long before;

  public static boolean begin() {
    recording = new Recording();
    recording.enable("jdk.ObjectAllocationInNewTLAB").withoutStackTrace();
    recording.start();
    before = allocated();
    return true;
  }

  public static String end(int calls) throws IOException {
    double perCall = (double) (allocated() - before) / calls;
    Instant end = Instant.now();
    Path file = Files.createTempFile("allocations", ".jfr");
    recording.dump(file);
    recording.close();
    Map<String, Integer> samples = new TreeMap<>();
    for (RecordedEvent event : RecordingFile.readAllEvents(file)) {
      if (event.getThread().getJavaThreadId() == Thread.currentThread().getId()
          && event.getStartTime().isBefore(end)) {
        samples.merge(
            event.getClass("objectClass").getName().replaceAll(".*\\.", ""), 1, Integer::sum);
      }
    }
    Files.delete(file);
    return String.format("%.1f B a call; JFR's samples: %s", perCall, samples);
  }

  private static long allocated() {
    return ((ThreadMXBean) ManagementFactory.getThreadMXBean()).getCurrentThreadAllocatedBytes();
  }
}
