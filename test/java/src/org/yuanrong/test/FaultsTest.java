package org.yuanrong.test;

import static org.junit.Assert.assertEquals;
import static org.junit.Assert.assertTrue;

import java.io.File;
import java.io.IOException;
import java.lang.reflect.Field;
import java.nio.file.Files;
import java.nio.file.Paths;
import java.util.ArrayList;
import java.util.Arrays;
import java.util.List;
import java.util.concurrent.Semaphore;
import java.util.concurrent.ThreadLocalRandom;
import java.util.regex.Matcher;
import java.util.regex.Pattern;
import org.junit.After;
import org.junit.Test;
import org.yuanrong.Config;
import org.yuanrong.InvokeOptions;
import org.yuanrong.api.YR;
import org.yuanrong.call.InstanceHandler;
import org.yuanrong.exception.YRException;
import org.yuanrong.function.YRFunc0;
import org.yuanrong.runtime.client.ObjectRef;

/** User code that misbehaves, and processes that die. */
public class FaultsTest extends ClusterTest {
  private static final List<long[]> LEAK = new ArrayList<>();
  private static final InvokeOptions SMALL = new InvokeOptions().setMemory(64);

  static class Broken {
    static final int VALUE = Integer.parseInt("none");

    static int value() {
      return VALUE;
    }
  }

  static int hoard(boolean forGood) {
    List<long[]> all = forGood ? LEAK : new ArrayList<>();
    while (true) {
      all.add(new long[1024]);
    }
  }

  static int recurse(int depth) {
    return recurse(depth + 1) + 1;
  }

  static int exitOnce(String file) throws IOException {
    if (new File(file).createNewFile()) {
      System.out.println("my last words");
      System.exit(3);
    }
    return 1;
  }

  static int spin(String file) throws IOException {
    Files.createSymbolicLink(Paths.get(file), Paths.get("/proc/" + Tally.pid()));
    while (true) {
      Thread.yield();
    }
  }

  static Object writeToNull() throws Exception {
    Field unsafe = Class.forName("sun.misc.Unsafe").getDeclaredField("theUnsafe");
    unsafe.setAccessible(true);
    return unsafe
        .getType()
        .getMethod("putAddress", long.class, long.class)
        .invoke(unsafe.get(null), 0L, 0L);
  }

  static long leaveThreads() throws IOException {
    Runnable forEver = new Semaphore(0)::acquireUninterruptibly;
    new Thread(forEver).start();
    Runtime.getRuntime().addShutdownHook(new Thread(forEver));
    return Tally.pid();
  }

  static String parent() throws IOException {
    return Files.readAllLines(Paths.get("/proc/self/stat")).get(0).split(" ")[3];
  }

  @After
  public void theJobGoesOn() throws Exception {
    join();
    assertEquals(2, get(YR.function(Tally::twice).invoke(1)));
  }

  @Test
  public void outOfMemory() throws Exception {
    assertEquals(
        OutOfMemoryError.class,
        assertFails(2002, "heap", YR.function(FaultsTest::hoard).options(SMALL).invoke(false))
            .getCause()
            .getClass());
    assertFails(
        2002, "OutOfMemoryError", YR.function(FaultsTest::hoard).options(SMALL).invoke(true));
    assertEquals(
        "a new worker",
        0,
        get(YR.function((YRFunc0<Integer>) () -> LEAK.size()).options(SMALL).invoke()));
  }

  @Test
  public void stackOverflow() throws Exception {
    YRException e = assertFails(2002, "recurse", YR.function(FaultsTest::recurse).invoke(0));
    assertEquals(StackOverflowError.class, e.getCause().getClass());
    assertTrue(e.getMessage().length() < 10_000);
  }

  @Test
  public void aFailedInitializerIsNamedEachTime() throws Exception {
    for (int i = 0; i < 2; i++) {
      assertFails(2002, "NumberFormatException", YR.function(Broken::value).invoke());
    }
  }

  @Test
  public void systemExit() throws Exception {
    assertTrue(
        assertFails(3001, "exit code 3", YR.function(FaultsTest::exitOnce).invoke("exit"))
            .getMessage()
            .contains("my last words"));
    InvokeOptions retry = new InvokeOptions();
    retry.setRetryTimes(1);
    assertEquals(1, get(YR.function(FaultsTest::exitOnce).options(retry).invoke("exit-and-retry")));
  }

  @Test
  public void anEndlessLoopIsCancelled() throws Exception {
    ObjectRef endless = YR.function(FaultsTest::spin).invoke("spinner");
    File process = new File("spinner");
    eventually("it spins", process::exists);
    YR.cancel(endless);
    assertFails(3003, "cancel", endless);
    eventually("its worker ends", () -> !process.exists());
  }

  @Test
  public void aNativeCrashNamesTheErrorFile() throws Exception {
    String message =
        assertFails(3001, "SIGSEGV", YR.function(FaultsTest::writeToNull).invoke()).getMessage();
    Matcher file = Pattern.compile("/\\S+/exception/BackTrace_\\d+\\.log").matcher(message);
    assertTrue(message, file.find());
    assertTrue(
        new String(Files.readAllBytes(Paths.get(file.group())), "UTF-8").contains("writeToNull"));
  }

  @Test
  public void threadsLeftRunningKeepNoWorker() throws Exception {
    InstanceHandler instance =
        YR.instance(Tally::new)
            .options(
                InvokeOptions.builder().addCustomExtension("GRACEFUL_SHUTDOWN_TIME", "1").build())
            .invoke();
    List<Object> pids =
        YR.get(
            Arrays.asList(
                instance.function(FaultsTest::leaveThreads).invoke(),
                YR.function(FaultsTest::leaveThreads).invoke()),
            TIMEOUT);
    leave();
    for (Object pid : pids) {
      awaitEnd(pid);
    }
  }

  @Test
  public void sixtyFourThreadsShareASession() throws Exception {
    leave();
    Config config = new Config();
    config.setMaxTaskInstanceNum(2);
    YR.init(config);
    InstanceHandler tally = YR.instance(Tally::new).invoke();
    inThreads(
        64,
        () -> {
          for (int i = 0; i < 50; i++) {
            int n = ThreadLocalRandom.current().nextInt(1 << 20);
            assertEquals(2 * n, get(YR.function(Tally::twice).invoke(YR.put(n))));
            tally.function(Tally::add).invoke(1);
          }
          return null;
        });
    assertEquals(64 * 50, get(tally.function(Tally::add).invoke(0)));
  }

  @Test
  public void callsResumeWhenTheDaemonIsKilled() throws Exception {
    InstanceHandler tally = YR.instance(Tally::new).invoke();
    Object daemon = get(tally.function(FaultsTest::parent).invoke());
    ObjectRef kept = YR.put(new int[100_000]);
    assertEquals(0, get(tally.function(Tally::add).invoke(0)));
    List<ObjectRef> totals = new ArrayList<>();
    for (int i = 0; i < 2000; i++) {
      if (i == 500) {
        tally.function(FaultsTest::killDaemon).invoke(daemon);
      }
      totals.add(tally.function(Tally::add).invoke(1));
    }
    for (int i = 0; i < totals.size(); i++) {
      assertEquals(i + 1, get(totals.get(i)));
    }
    awaitEnd(daemon);
    assertEquals(100_000, ((int[]) get(kept)).length);
  }

  static void killDaemon(String pid) throws Exception {
    signal("KILL", pid);
  }
}
