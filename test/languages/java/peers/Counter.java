package peers;

import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Paths;
import java.nio.file.StandardOpenOption;

/** The class that other languages make instances of. */
public class Counter {
  private int count;

  public Counter(int count) {
    this.count = count;
  }

  public int add(int n) {
    count += n;
    return count;
  }

  /** See test_crash.py. */
  public String hold(String directory) throws IOException, InterruptedException {
    Files.write(Paths.get(directory, "started"), new byte[1], StandardOpenOption.APPEND);
    while (!Files.exists(Paths.get(directory, "go"))) {
      Thread.sleep(50);
    }
    Files.write(Paths.get(directory, "finished"), new byte[1], StandardOpenOption.APPEND);
    return new String(new char[60000]);
  }
}
