import java.util.Collections;
import org.yuanrong.Config;
import org.yuanrong.InvokeOptions;
import org.yuanrong.api.YR;
import org.yuanrong.call.InstanceHandler;
import org.yuanrong.exception.YRException;
import org.yuanrong.runtime.client.ObjectRef;

/** An instance holds its resources while it lives. The node must have one "ssd": see README.md. */
public class ResourcesExample {
  public static void main(String[] args) throws YRException {
    Config config = new Config();
    config.setEdition("0.6");
    YR.init(config);
    InvokeOptions options =
        new InvokeOptions.Builder().cpu(1000).memory(1024).addCustomResource("ssd", 1f).build();

    InstanceHandler first = YR.instance(Counter::new).options(options).invoke();
    System.out.println("first: " + YR.get(first.function(Counter::add).invoke(1)));

    InstanceHandler second = YR.instance(Counter::new).options(options).invoke();
    ObjectRef waiting = second.function(Counter::add).invoke(10);
    boolean waits = YR.wait(Collections.singletonList(waiting), 1, 1).getReady().isEmpty();
    System.out.println("second waits for the ssd: " + waits);

    first.terminate();
    System.out.println("second: " + YR.get(waiting));
    YR.Finalize();
  }
}
