// Creates a detached instance of Java that saves its state. market.py reads it back with today's
// SDK.
//
// Data of a released version stays as it is, so nothing here may change; more may follow.

import java.time.LocalDate;
import java.util.ArrayList;
import java.util.Arrays;
import java.util.LinkedList;
import java.util.List;
import java.util.TreeMap;
import java.util.concurrent.ConcurrentHashMap;
import java.util.concurrent.CopyOnWriteArrayList;
import org.yuanrong.Config;
import org.yuanrong.InvokeOptions;
import org.yuanrong.api.YR;
import org.yuanrong.call.InstanceHandler;

public class Scales {
  private final List<Object> things = new ArrayList<>();

  public int fill() throws Exception {
    TreeMap<String, Long> grams = new TreeMap<>();
    grams.put("pears", 700L);
    things.add(grams);
    things.add(new ConcurrentHashMap<>(grams));
    things.add(new CopyOnWriteArrayList<>(Arrays.asList("a", "b")));
    things.add(new LinkedList<>(Arrays.asList(1, 2)));
    things.add(LocalDate.of(2027, 1, 4));
    things.add((short) 7);
    YR.saveState();
    return things.size();
  }

  public String describe() {
    StringBuilder text = new StringBuilder();
    for (Object thing : things) {
      text.append(thing.getClass().getSimpleName()).append(' ').append(thing).append("; ");
    }
    return text.toString();
  }

  public static void main(String[] args) throws Exception {
    YR.init(new Config());
    InvokeOptions options =
        InvokeOptions.builder()
            .recoverRetryTimes(100)
            .addCustomExtensions("lifecycle", "detached")
            .build();
    InstanceHandler scales = YR.instance(Scales::new, "scales", "market").options(options).invoke();
    YR.get(scales.function(Scales::fill).invoke());
    YR.Finalize();
  }
}
