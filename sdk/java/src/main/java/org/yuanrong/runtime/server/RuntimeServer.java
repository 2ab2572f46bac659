package org.yuanrong.runtime.server;

import java.io.ByteArrayOutputStream;
import java.io.IOException;
import java.io.InputStream;
import java.util.ArrayList;
import java.util.Arrays;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import org.yuanrong.exception.YRException;
import org.yuanrong.jni.Tasks;
import org.yuanrong.runtime.Session;
import org.yuanrong.runtime.config.RuntimeContext;

/**
 * The main class of a worker. The node starts it in advance. It then reads its environment from
 * standard input, each {@code NAME=value} and a NUL. With {@code --train} it only loads what
 * workers load, for an archive of classes.
 */
public class RuntimeServer {
  /**
   * How long a JVM waits for its assignment before it loads Jackson. A JVM that is assigned at once
   * may never need Jackson.
   */
  private static final int PRELOAD_DELAY_MS = 100;

  public static void main(String[] args) {
    try {
      Preload.essentials();
      if (Arrays.asList(args).contains("--train")) {
        Preload.libraries();
        return;
      }
      Thread preload = preloadLater();
      Map<String, String> order = readOrder(System.in);
      preload.interrupt();
      if (!order.isEmpty()) { // else the node has ended
        // User code that fills the heap would leave the classes that this thread loads unusable.
        preload.join();
        String classPath = order.remove("YR_JAVA_CLASS_PATH");
        setEnvironment(order);
        RuntimeContext.runtimeId = order.get("YR_RUNTIME_ID");
        new Worker(Session.openWorker(), UserLoader.of(classPath)).run();
      }
    } catch (IOException | InterruptedException | YRException e) {
      e.printStackTrace();
      System.exit(1);
    }
  }

  private static Thread preloadLater() {
    Thread thread =
        new Thread("yr-preload") {
          @Override
          public void run() {
            try {
              sleep(PRELOAD_DELAY_MS);
              Preload.libraries();
            } catch (InterruptedException | IOException ignored) {
              // They are loaded when they are needed.
            }
          }
        };
    thread.setDaemon(true);
    thread.start();
    return thread;
  }

  private static Map<String, String> readOrder(InputStream in) throws IOException {
    ByteArrayOutputStream all = new ByteArrayOutputStream();
    byte[] chunk = new byte[8192];
    for (int n = in.read(chunk); n >= 0; n = in.read(chunk)) {
      all.write(chunk, 0, n);
    }
    Map<String, String> order = new HashMap<>();
    for (String variable : all.toString("UTF-8").split("\0")) {
      int equals = variable.indexOf('=');
      if (equals > 0) {
        order.put(variable.substring(0, equals), variable.substring(equals + 1));
      }
    }
    return order;
  }

  /** The JVM has a copy of its own, so both are changed. */
  private static void setEnvironment(Map<String, String> variables) {
    Tasks.modifiable(System.getenv()).putAll(variables);
    List<String> all = new ArrayList<>();
    for (Map.Entry<String, String> variable : System.getenv().entrySet()) {
      all.add(variable.getKey() + "=" + variable.getValue());
    }
    Tasks.setEnvironment(all.toArray(new String[0]));
  }
}
