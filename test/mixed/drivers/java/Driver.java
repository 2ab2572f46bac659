import java.io.BufferedReader;
import java.io.FileReader;
import java.io.IOException;
import java.io.PrintStream;
import java.io.UncheckedIOException;
import java.nio.ByteBuffer;
import java.util.Arrays;
import java.util.List;
import java.util.Map;
import java.util.concurrent.ConcurrentHashMap;
import org.yuanrong.Config;
import org.yuanrong.InvokeOptions;
import org.yuanrong.SetParam;
import org.yuanrong.WriteMode;
import org.yuanrong.affinity.AffinityType;
import org.yuanrong.affinity.LabelOperator;
import org.yuanrong.affinity.OperatorType;
import org.yuanrong.api.YR;
import org.yuanrong.call.InstanceHandler;
import org.yuanrong.datasystem.ConnectOptions;
import org.yuanrong.datasystem.DataSystemException;
import org.yuanrong.datasystem.kv.KVClient;
import org.yuanrong.exception.YRException;
import org.yuanrong.runtime.client.ObjectRef;
import org.yuanrong.stream.Consumer;
import org.yuanrong.stream.Element;
import org.yuanrong.stream.Producer;
import org.yuanrong.stream.ProducerConfig;
import org.yuanrong.stream.SubscriptionConfig;

/**
 * The Java program of the mixed test, and its workers. programs/native.py describes the commands.
 */
public final class Driver {
  private static final int TIMEOUT = 120; // seconds
  private static final int STATUS_CODES = 420_000;

  private static final Map<String, ObjectRef> refs = new ConcurrentHashMap<>();
  private static final Map<String, InstanceHandler> holders = new ConcurrentHashMap<>();
  private static final Map<String, Producer> producers = new ConcurrentHashMap<>();
  private static final Map<String, Consumer> consumers = new ConcurrentHashMap<>();
  private static volatile KVClient client;

  public static class Holder {
    private String history = "";

    public Holder(String step) throws IOException {
      Labels.recordNode(step);
    }

    public String add(String label, ByteBuffer value) throws IOException {
      Labels.recordNode(label);
      history += Labels.check(label, value) + " ";
      return history;
    }

    public String run(String command) {
      return respond(command);
    }
  }

  public static ByteBuffer derive(String label, String source, ByteBuffer value) throws Exception {
    Labels.recordNode(label);
    Thread.sleep(200);
    Labels.check(source, value);
    return Labels.make(label);
  }

  public static String respondInWorker(String step, String command) throws IOException {
    Labels.recordNode(step);
    return respond(command);
  }

  /** Each argument has the paths of two pipes, which one thread serves. */
  public static void main(String[] args) {
    for (String paths : args) {
      new Thread(() -> serve(paths.split(","))).start();
    }
  }

  private static void serve(String[] paths) {
    try (BufferedReader commands = new BufferedReader(new FileReader(paths[0]));
        PrintStream responses = new PrintStream(paths[1])) {
      commands.lines().forEach(line -> responses.println(respond(line).replace('\n', ' ')));
    } catch (IOException e) {
      throw new UncheckedIOException(e);
    }
  }

  private static String respond(String command) {
    List<String> words = Arrays.asList(command.split(" "));
    try {
      return "ok "
          + execute(words.get(0), words.get(1), words.get(2), words.subList(3, words.size()));
    } catch (Exception | Error e) {
      return codeOf(e) + " " + e;
    }
  }

  private static int codeOf(Throwable e) {
    if (e instanceof DataSystemException) {
      return STATUS_CODES + ((DataSystemException) e).getErrorCode();
    }
    if (e.getCause()
        instanceof DataSystemException) { // YR gives several errors of streams one code.
      return codeOf(e.getCause());
    }
    return e instanceof YRException ? ((YRException) e).getErrorCode().getValue() : 0;
  }

  private static Object execute(String subject, String verb, String name, List<String> args)
      throws Exception {
    String rest = String.join(" ", args);
    if (subject.equals("worker")) {
      return YR.get(
          YR.function(Driver::respondInWorker).options(preferring(verb, 0)).invoke(name, rest),
          TIMEOUT);
    }
    switch (subject + " " + verb) {
      case "session open":
        YR.init(new Config());
        break;
      case "session close":
        YR.Finalize();
        break;
      case "object put":
        refs.put(name, YR.put(Labels.make(name)));
        break;
      case "object derive":
        InvokeOptions options = preferring(args.get(0), 10);
        String source = args.get(1);
        refs.put(
            name,
            YR.function(Driver::derive).options(options).invoke(name, source, refs.get(source)));
        break;
      case "object get":
        return Labels.check(name, (ByteBuffer) YR.get(refs.get(name), TIMEOUT));
      case "object drop":
        refs.remove(name).release();
        break;
      case "instance create":
        holders.put(name, YR.instance(Holder::new).options(preferring(rest, 0)).invoke(name));
        break;
      case "instance add":
        refs.put(
            rest, holders.get(name).function(Holder::add).invoke(rest, YR.put(Labels.make(rest))));
        break;
      case "instance answer":
        return YR.get(refs.remove(rest), TIMEOUT);
      case "instance run":
        return YR.get(holders.get(name).function(Holder::run).invoke(rest), TIMEOUT);
      case "instance terminate":
        holders.get(name).terminate();
        break;
      case "key get":
        return Labels.identify(ByteBuffer.wrap(YR.kv().get(name, 0)));
      case "key set":
        YR.kv().set(name, Labels.make(rest).array(), SetParam.builder().build());
        break;
      case "key store":
        SetParam stored = SetParam.builder().writeMode(WriteMode.WRITE_THROUGH_L2_CACHE).build();
        YR.kv().set(name, Labels.make(rest).array(), stored);
        break;
      case "key delete":
        YR.kv().del(name);
        break;
      case "client open":
        client = new KVClient(new ConnectOptions(name, 31501));
        break;
      case "client get":
        return Labels.identify(client.get(name));
      case "client set":
        client.set(name, Labels.make(rest));
        break;
      case "client delete":
        client.del(name);
        break;
      case "client close":
        client.close();
        break;
      case "producer open":
        ProducerConfig.Builder stream =
            ProducerConfig.builder().pageSizeByte(128 << 10).maxStreamSize(1 << 20);
        args.forEach(option -> stream.addExtendConfig(option, "true"));
        producers.put(name, YR.createProducer(name, stream.build()));
        break;
      case "producer send":
        producers.get(name).send(new Element(0, Labels.make(rest)), TIMEOUT * 1000);
        break;
      case "producer flush":
        producers.get(name).flush();
        break;
      case "producer close":
        producers.get(name).close();
        break;
      case "producer delete":
        YR.deleteStream(name);
        break;
      case "consumer open":
        SubscriptionConfig.Builder reader = SubscriptionConfig.builder().subscriptionName("reader");
        args.forEach(option -> reader.addExtendConfig(option, "true"));
        consumers.put(name, YR.subscribe(name, reader.build()));
        break;
      case "consumer receive":
        return receive(consumers.get(name));
      case "consumer close":
        consumers.get(name).close();
        break;
      default:
        throw new IllegalArgumentException("unknown command: " + subject + " " + verb);
    }
    return "";
  }

  private static String receive(Consumer consumer) throws Exception {
    StringBuilder labels = new StringBuilder();
    for (Element element : consumer.receive(500)) {
      labels.append(Labels.identify(element.getBuffer())).append(' ');
      consumer.ack(element.getId());
    }
    return labels.toString();
  }

  private static InvokeOptions preferring(String node, int retries) throws Exception {
    InvokeOptions.Builder builder =
        InvokeOptions.builder().cpu(300).memory(256).scheduleTimeoutMs(TIMEOUT * 1000);
    for (String name : Arrays.asList(node, System.getenv("TEST_HOME_NODE"))) {
      LabelOperator test = new LabelOperator(OperatorType.LABEL_IN, "node", Arrays.asList(name));
      builder.addResourceAffinity(AffinityType.PREFERRED, Arrays.asList(test));
    }
    InvokeOptions options = builder.build();
    options.setRetryTimes(retries);
    return options;
  }
}
