import org.yuanrong.Config;
import org.yuanrong.api.YR;
import org.yuanrong.call.InstanceHandler;
import org.yuanrong.exception.YRException;
import org.yuanrong.runtime.client.ObjectRef;

/** An instance keeps its state in a process of its own, and runs calls in their order. */
public class CounterExample {
  public static void main(String[] args) throws YRException {
    Config config = new Config();
    config.setEdition("0.6");
    YR.init(config);
    InstanceHandler counter = YR.instance(Counter::new).invoke();
    ObjectRef first = counter.function(Counter::add).invoke(1);
    ObjectRef second = counter.function(Counter::add).invoke(1);
    ObjectRef third = counter.function(Counter::add).invoke(1);
    System.out.printf("counter: %s %s %s%n", YR.get(first), YR.get(second), YR.get(third));
    counter.terminate();
    YR.Finalize();
  }
}
