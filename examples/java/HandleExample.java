import java.util.Arrays;
import org.yuanrong.Config;
import org.yuanrong.api.YR;
import org.yuanrong.call.InstanceHandler;
import org.yuanrong.exception.YRException;
import org.yuanrong.runtime.client.ObjectRef;

/** A handle is an argument like any other: two functions add to the same counter. */
public class HandleExample {
  public static int addFiveTimes(InstanceHandler counter, int amount) throws YRException {
    ObjectRef last = null;
    for (int i = 0; i < 5; i++) {
      last = counter.function(Counter::add).invoke(amount);
    }
    return (int) YR.get(last);
  }

  public static void main(String[] args) throws YRException {
    Config config = new Config();
    config.setEdition("0.6");
    YR.init(config);
    InstanceHandler counter = YR.instance(Counter::new).invoke();
    ObjectRef ones = YR.function(HandleExample::addFiveTimes).invoke(counter, 1);
    ObjectRef tens = YR.function(HandleExample::addFiveTimes).invoke(counter, 10);
    YR.wait(Arrays.asList(ones, tens), 2, -1);
    System.out.println("total: " + YR.get(counter.function(Counter::add).invoke(0)));
    YR.Finalize();
  }
}
