import java.io.FileWriter;
import java.io.IOException;
import java.nio.file.Paths;
import java.util.ArrayList;
import java.util.Iterator;
import java.util.List;
import java.util.Scanner;
import java.util.StringJoiner;
import java.util.stream.IntStream;
import org.yuanrong.InvokeOptions;
import org.yuanrong.api.YR;
import org.yuanrong.call.InstanceHandler;
import org.yuanrong.exception.YRException;
import org.yuanrong.runtime.client.ObjectRef;

/** The Java program of test_behaviors.py, which lists the commands. */
public final class Main {
  private final List<ObjectRef> started = new ArrayList<>();
  private InstanceHandler counter;
  private ObjectRef wrapped;

  public static final class Counter {
    public int count;

    public int next() {
      return ++count;
    }

    public String save() throws IOException, YRException {
      YR.saveState();
      return Paths.get("/proc/self").toRealPath().getFileName() + " " + where();
    }
  }

  static InvokeOptions on(String place) {
    return InvokeOptions.builder().addCustomResource(place, 1f).build();
  }

  public static String where() {
    return "build-new on " + System.getenv("PLACE");
  }

  static String relay(String place) throws YRException {
    return (String) YR.get(YR.function(Main::where).options(on(place)).invoke());
  }

  static String fail(String how) {
    if (how.equals("exit")) {
      System.exit(7);
    }
    throw new IllegalStateException("out of stock");
  }

  static String repeat(int count) {
    return new String(new char[count]);
  }

  static int length(String text) {
    return text.length();
  }

  static Iterator<Integer> squares(int count) {
    return IntStream.range(0, count).map(i -> i * i).iterator();
  }

  static int log(String path, int number) throws IOException {
    try (FileWriter file = new FileWriter(path, true)) {
      file.write(number + "\n");
    }
    return number;
  }

  static String resource(String name) {
    return Main.class.getResource(name) == null
        ? "none"
        : new Scanner(Main.class.getResourceAsStream(name)).nextLine();
  }

  private Object run(String verb, String first, String second) throws YRException {
    StringJoiner answer = new StringJoiner(" ");
    switch (verb) {
      case "where":
        return relay(first);
      case "relay":
        return YR.get(YR.function(Main::relay).options(on(first)).invoke(second));
      case "fail":
        return YR.get(YR.function(Main::fail).options(on(first)).invoke(second));
      case "resource":
        return YR.get(YR.function(Main::resource).options(on(first)).invoke(second));
      case "move":
        ObjectRef text = YR.function(Main::repeat).options(on(first)).invoke(3_000_000);
        return YR.get(YR.function(Main::length).options(on(second)).invoke(text));
      case "squares":
        YR.function(Main::squares)
            .options(on(first))
            .items(Integer.class, Integer.parseInt(second))
            .forEach(square -> answer.add("" + square));
        break;
      case "create":
        InvokeOptions options = on(first);
        options.setRecoverRetryTimes(2);
        options.addCustomExtensions("lifecycle", "detached");
        counter = YR.instance(Counter::new, second, "").options(options).invoke();
        break;
      case "find":
        counter = YR.getInstance(Counter::new, first).invoke();
        break;
      case "save":
        return YR.get(counter.function(Counter::save).invoke());
      case "next":
        started.add(counter.function(Counter::next).invoke());
        break;
      case "log":
        started.add(YR.function(Main::log).options(on(first)).invoke(second, started.size()));
        break;
      case "collect":
        while (!started.isEmpty()) {
          answer.add("" + YR.get(started.remove(0)));
        }
        break;
      case "wrap":
        ObjectRef inner = YR.put(first);
        wrapped = YR.put(new ObjectRef[] {inner});
        inner.release();
        break;
      case "unwrap":
        return YR.get(((ObjectRef[]) YR.get(wrapped))[0]);
      case "set":
        YR.kv().set(first, second.getBytes());
        break;
      case "get":
        return new String(YR.kv().get(first));
      default:
        throw new IllegalArgumentException(verb);
    }
    return answer;
  }

  public static void main(String[] args) throws YRException {
    YR.init();
    Main commands = new Main();
    for (Scanner in = new Scanner(System.in); in.hasNextLine(); ) {
      String[] words = (in.nextLine() + " - -").split(" ");
      try {
        System.out.println("= " + commands.run(words[0], words[1], words[2]));
      } catch (YRException error) {
        System.out.println("= error " + error.toString().replace('\n', ' '));
      }
    }
    YR.Finalize();
  }
}
