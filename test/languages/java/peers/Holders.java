package peers;

import java.util.Arrays;
import org.yuanrong.Config;
import org.yuanrong.SetParam;
import org.yuanrong.api.YR;
import org.yuanrong.exception.YRException;

/** The counterpart of cpp/holders.cpp. */
public final class Holders {
  public static void main(String[] args) throws Exception {
    YR.init(new Config());
    byte[] large = new byte[5000];
    Arrays.fill(large, (byte) 'x');
    try {
      if (args[0].equals("write")) {
        YR.kv().set("java", large, SetParam.builder().secondHolder(true).build());
      } else {
        YR.kv().get(Arrays.asList("absent", "java", "single"), 1, true);
      }
    } catch (YRException e) {
      System.out.println(e.getErrorCode() + " " + e.getErrorMessage());
    }
    YR.Finalize();
  }
}
