package org.yuanrong.test;

import java.util.HashMap;
import java.util.Map;
import org.yuanrong.Config;
import org.yuanrong.ExistenceOpt;
import org.yuanrong.InvokeOptions;
import org.yuanrong.api.YR;
import org.yuanrong.call.InstanceHandler;
import org.yuanrong.exception.YRException;

/**
 * Passes graphs through calls, saved state and a key. Its arguments are the command and the options
 * of its worker's JVM, whose output it prints too.
 */
public final class NewJvm {
  public Object kept;

  public Object keep(Object graph) throws YRException {
    kept = graph;
    YR.saveState();
    YR.loadState();
    return graph;
  }

  public String version() {
    return System.getProperty("java.specification.version");
  }

  public static void main(String[] args) throws Exception {
    Config config = new Config();
    config.setLogToDriver(true);
    YR.init(config);
    Map<String, String> variables = new HashMap<>();
    variables.put("YR_JAVA", args[0]);
    variables.put("YR_JAVA_OPTIONS", args[1]);
    InvokeOptions options = new InvokeOptions();
    options.setEnvVars(variables);
    InstanceHandler worker = YR.instance(NewJvm::new).options(options).invoke();
    for (int seed = 0; seed < 20; seed++) {
      Object graph = Graphs.generate(seed);
      Object returned = YR.get(worker.function(NewJvm::keep).invoke(graph));
      if (!Graphs.describe(graph).equals(Graphs.describe(returned))) {
        throw new AssertionError("seed " + seed);
      }
    }
    NewJvm bean = new NewJvm();
    bean.kept = YR.get(worker.function(NewJvm::version).invoke());
    YR.kv().write("new-jvm", bean, ExistenceOpt.NONE);
    System.out.println("worker: " + ((NewJvm) YR.kv().read("new-jvm", 0, NewJvm.class)).kept);
    YR.Finalize();
  }
}
