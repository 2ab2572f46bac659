package org.yuanrong.test;

import static org.junit.Assert.assertEquals;
import static org.junit.Assert.assertThrows;
import static org.junit.Assert.assertTrue;

import java.io.File;
import java.util.Collections;
import java.util.concurrent.Callable;
import java.util.concurrent.ExecutorService;
import java.util.concurrent.Executors;
import java.util.concurrent.Future;
import java.util.concurrent.TimeUnit;
import org.junit.Before;
import org.junit.function.ThrowingRunnable;
import org.yuanrong.Config;
import org.yuanrong.api.YR;
import org.yuanrong.exception.YRException;
import org.yuanrong.runtime.Session;
import org.yuanrong.runtime.client.ObjectRef;
import org.yuanrong.runtime.config.RuntimeContext;

/**
 * Tests with a session on the node of conftest.py. Those of one class share a job, and so its
 * workers.
 */
public abstract class ClusterTest {
  /** Seconds; far more than anything takes. */
  protected static final int TIMEOUT = 120;

  /** A registered function that has these classes, and not JUnit. */
  protected static final String URN = urn("java");

  private static Class<?> joined;

  @Before
  public void join() throws YRException {
    join(new Config());
  }

  protected void join(Config config) throws YRException {
    if (joined != getClass() || Session.find() == null) {
      leave();
      YR.init(config);
      joined = getClass();
    }
  }

  /** Ends the job. The next test has a new one. */
  protected static void leave() throws YRException {
    joined = null;
    RuntimeContext.RUNTIME_CONTEXT.remove();
    if (Session.find() != null) {
      YR.Finalize();
    }
  }

  protected static String urn(String function) {
    return "sn:cn:yrk:default:function:0-test-" + function + ":$latest";
  }

  protected static Object get(ObjectRef ref) throws YRException {
    return YR.get(ref, TIMEOUT);
  }

  protected static YRException assertFails(int code, String text, ThrowingRunnable action) {
    YRException e = assertThrows(YRException.class, action);
    assertEquals(e.getMessage(), Integer.toString(code), e.getErrorCode().toString());
    assertTrue(e.getMessage(), e.getMessage().contains(text));
    return e;
  }

  protected static YRException assertFails(int code, String text, ObjectRef result) {
    return assertFails(code, text, () -> get(result));
  }

  protected static void eventually(String what, Callable<Boolean> condition) throws Exception {
    long deadline = System.nanoTime() + TimeUnit.SECONDS.toNanos(TIMEOUT);
    while (!condition.call()) {
      assertTrue("never: " + what, System.nanoTime() < deadline);
      Thread.sleep(10);
    }
  }

  protected static void awaitEnd(Object pid) throws Exception {
    eventually("process " + pid + " ends", () -> !new File("/proc/" + pid).exists());
  }

  protected static void signal(String name, Object pid) throws Exception {
    assertEquals(0, new ProcessBuilder("sh", "-c", "kill -" + name + " " + pid).start().waitFor());
  }

  protected static void inThreads(int count, Callable<Object> work) throws Exception {
    ExecutorService threads = Executors.newFixedThreadPool(count);
    try {
      for (Future<Object> done : threads.invokeAll(Collections.nCopies(count, work))) {
        done.get();
      }
    } finally {
      threads.shutdown();
    }
  }
}
