import java.util.ArrayList;
import java.util.List;
import org.yuanrong.Config;
import org.yuanrong.api.YR;
import org.yuanrong.exception.YRException;
import org.yuanrong.runtime.client.ObjectRef;

/** Functions run in parallel, take results that are not there yet, and throw to their caller. */
public class FunctionsExample {
  public static int square(int n) {
    return n * n;
  }

  public static void main(String[] args) throws YRException {
    Config config = new Config();
    config.setEdition("0.6");
    YR.init(config);
    List<ObjectRef> squares = new ArrayList<>();
    ObjectRef sum = YR.put(0);
    for (int n = 1; n <= 4; n++) {
      ObjectRef square = YR.function(FunctionsExample::square).invoke(n);
      squares.add(square);
      sum = YR.function(Integer::sum).invoke(sum, square);
    }
    System.out.println("squares: " + YR.get(squares, -1));
    System.out.println("sum: " + YR.get(sum));

    try {
      YR.get(YR.function((Integer n) -> 1 / n).invoke(0));
    } catch (YRException e) {
      System.out.println("caught: " + e.getCause());
    }
    YR.Finalize();
  }
}
