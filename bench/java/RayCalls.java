import io.ray.api.ActorHandle;
import io.ray.api.ObjectRef;
import io.ray.api.Ray;
import java.io.FileOutputStream;
import java.io.OutputStream;
import java.util.ArrayList;
import java.util.List;
import java.util.Properties;
import java.util.concurrent.Callable;

/** The workloads of Calls on Ray. Writes their microseconds to the file that it is given. */
public class RayCalls {
  private static final int BATCH = 5000;

  public static int function() {
    return 0;
  }

  public int method() {
    return 0;
  }

  public static void main(String[] args) throws Exception {
    Ray.init();
    ActorHandle<RayCalls> actor = Ray.actor(RayCalls::new).remote();
    Callable<ObjectRef<Integer>> function = () -> Ray.task(RayCalls::function).remote();
    Callable<ObjectRef<Integer>> method = () -> actor.task(RayCalls::method).remote();
    function.call().get();
    method.call().get();
    Properties figures = new Properties();
    figures.put("async function", "" + Timing.mean(2, () -> batch(function)) / BATCH);
    figures.put("async method", "" + Timing.mean(2, () -> batch(method)) / BATCH);
    figures.put("sync function", "" + Timing.median(1, () -> function.call().get()));
    figures.put("sync method", "" + Timing.median(1, () -> method.call().get()));
    List<Double> starts = new ArrayList<>();
    for (int i = 0; i < 3; i++) {
      Thread.sleep(700);
      starts.add(
          Timing.once(
              () -> Ray.actor(RayCalls::new).remote().task(RayCalls::method).remote().get()));
    }
    figures.put("new instance", "" + Timing.median(starts));
    try (OutputStream out = new FileOutputStream(args[0])) {
      figures.store(out, null);
    }
    Ray.shutdown();
  }

  private static void batch(Callable<ObjectRef<Integer>> call) throws Exception {
    List<ObjectRef<Integer>> results = new ArrayList<>(BATCH);
    for (int i = 0; i < BATCH; i++) {
      results.add(call.call());
    }
    Ray.get(results);
  }
}
