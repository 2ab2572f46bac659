import java.io.IOException;
import java.io.UncheckedIOException;
import java.nio.file.Files;
import java.nio.file.Paths;
import org.yuanrong.api.YR;

/** Writes to the JVM's temporary folder and to its home, in the driver and in a worker. */
public class Scratch {
  public static String write() {
    try {
      Files.delete(Files.createTempFile("scratch", null));
      Files.delete(Files.createTempFile(Paths.get(System.getProperty("user.home")), "home", null));
      return "written";
    } catch (IOException e) {
      throw new UncheckedIOException(e);
    }
  }

  public static void main(String[] args) throws Exception {
    YR.init();
    System.out.println("> " + write());
    System.out.println("> " + YR.get(YR.function(Scratch::write).invoke()));
    YR.Finalize();
  }
}
