package app;

import org.yuanrong.Config;
import org.yuanrong.api.YR;
import org.yuanrong.call.InstanceHandler;
import org.yuanrong.runtime.client.ObjectRef;

/** Squares numbers in workers, and adds them up in an instance. */
public class Main {
  public static int square(int x) {
    return x * x;
  }

  public static class Sum {
    private int total;

    public int add(int x) {
      total += x;
      return total;
    }
  }

  public static void main(String[] args) throws Exception {
    Config config = new Config();
    config.setEdition("0.6");
    YR.init(config);

    InstanceHandler sum = YR.instance(Sum::new).invoke();
    ObjectRef total = null;
    for (int x = 1; x <= 4; x++) {
      total = sum.function(Sum::add).invoke(YR.function(Main::square).invoke(x));
    }
    System.out.println("1 + 4 + 9 + 16 = " + YR.get(total));

    YR.Finalize();
  }
}
