import java.io.BufferedReader;
import java.io.InputStreamReader;
import java.lang.management.ManagementFactory;
import java.util.Collections;
import java.util.HashMap;
import java.util.Map;
import org.yuanrong.InvokeOptions;
import org.yuanrong.api.YR;
import org.yuanrong.call.InstanceHandler;
import org.yuanrong.exception.YRException;

/** The Java program of test_upgrades.py, which describes its commands. */
public final class Main {
  private static InstanceHandler book;

  static String pid() {
    return ManagementFactory.getRuntimeMXBean().getName().split("@")[0];
  }

  private static Object run(String[] words) throws YRException {
    switch (words[0]) {
      case "open":
        Map<String, String> extensions = new HashMap<>();
        extensions.put("lifecycle", "detached");
        extensions.put("upgrade", String.valueOf(!words[2].equals("plain")));
        InvokeOptions options = new InvokeOptions();
        options.setCustomExtensions(extensions);
        options.setRecoverRetryTimes(1);
        options.setEnvVars(Collections.singletonMap("MODE", words[2]));
        book = YR.instance(Book::new, words[1], "").options(options).invoke();
        YR.get(book.function(Book::pid).invoke());
        return "ok";
      case "find":
        book = YR.getInstance(Book::new, words[1]).invoke();
        YR.get(book.function(Book::pid).invoke());
        return "ok";
      case "end":
        book.terminate();
        return "ok";
      case "Add":
        return YR.get(book.function(Book::add).invoke());
      case "Pid":
        return YR.get(book.function(Book::pid).invoke());
      default:
        return YR.get(book.function(Book::show).invoke());
    }
  }

  public static void main(String[] args) throws Exception {
    YR.init();
    BufferedReader input = new BufferedReader(new InputStreamReader(System.in, "UTF-8"));
    for (String line = input.readLine(); line != null; line = input.readLine()) {
      try {
        System.out.println("= " + run(line.split(" ")));
      } catch (YRException e) {
        System.out.println("= " + e.getMessage().replace('\n', ' '));
      }
    }
    YR.Finalize();
  }
}
