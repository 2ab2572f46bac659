package org.yuanrong.test;

import com.google.gson.Gson;
import java.io.BufferedReader;
import java.io.InputStreamReader;
import java.io.PrintStream;
import java.util.Arrays;
import java.util.List;
import java.util.concurrent.ExecutorService;
import java.util.concurrent.Executors;
import java.util.concurrent.TimeUnit;
import org.junit.runner.JUnitCore;
import org.junit.runner.Request;
import org.junit.runner.notification.Failure;

/**
 * Runs each {@code Class.method} that test_junit.py names on standard input, and answers with a
 * line.
 */
public final class Runner {
  private static final int HUNG_SEC = 300;

  public static void main(String[] args) throws Exception {
    PrintStream answers = System.out;
    System.setOut(System.err);
    ExecutorService thread = Executors.newSingleThreadExecutor();
    BufferedReader names = new BufferedReader(new InputStreamReader(System.in, "UTF-8"));
    try {
      for (String line = names.readLine(); line != null; line = names.readLine()) {
        String[] name = line.split("\\.");
        Request test = Request.method(Class.forName("org.yuanrong.test." + name[0]), name[1]);
        List<Failure> failures =
            thread
                .submit(() -> new JUnitCore().run(test))
                .get(HUNG_SEC, TimeUnit.SECONDS)
                .getFailures();
        answers.println(
            "failures: "
                + new Gson().toJson(failures.stream().map(Failure::getTrimmedTrace).toArray()));
      }
      ClusterTest.leave();
    } catch (Exception e) {
      e.printStackTrace();
      Thread.getAllStackTraces()
          .forEach((t, stack) -> System.err.println(t + " " + Arrays.toString(stack)));
      System.exit(1);
    }
    System.exit(0);
  }
}
