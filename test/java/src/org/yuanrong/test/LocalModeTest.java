package org.yuanrong.test;

import static org.junit.Assert.assertArrayEquals;
import static org.junit.Assert.assertEquals;
import static org.junit.Assert.assertThrows;
import static org.junit.Assert.assertTrue;

import java.nio.ByteBuffer;
import java.util.Collections;
import java.util.concurrent.CountDownLatch;
import java.util.concurrent.atomic.AtomicInteger;
import org.junit.After;
import org.junit.Before;
import org.junit.Test;
import org.yuanrong.Config;
import org.yuanrong.InvokeOptions;
import org.yuanrong.api.YR;
import org.yuanrong.call.InstanceHandler;
import org.yuanrong.exception.YRException;
import org.yuanrong.function.PyFunction;
import org.yuanrong.runtime.client.ObjectRef;

/** Local mode. Static fields show that the calls run in this process. */
public class LocalModeTest extends ClusterTest {
  private static final AtomicInteger EVENTS = new AtomicInteger();
  private static volatile CountDownLatch gate;

  /** An instance whose state shows the order of its calls. */
  public static class Text {
    private String text = "";

    static Text refuse() {
      throw new IllegalStateException("no text");
    }

    public String add(String more) {
      return text += more;
    }

    public void save() throws YRException {
      YR.saveState();
    }

    public void load() throws YRException {
      YR.loadState();
    }

    public void yrShutdown(int graceSeconds) {
      EVENTS.incrementAndGet();
    }
  }

  static int[] clear(int[] numbers) {
    numbers[0] = 0;
    return numbers;
  }

  static String late() throws InterruptedException {
    gate.await();
    return "a";
  }

  static int thirdTime() {
    return 1 / (EVENTS.incrementAndGet() / 3);
  }

  @Before
  @Override
  public void join() throws YRException {
    leave();
    EVENTS.set(0);
    gate = new CountDownLatch(1);
    YR.init(Config.builder().edition("0.5").localMode(true).build());
  }

  @After
  public void noThreadIsLeft() throws Exception {
    leave();
    eventually(
        "the threads end",
        () ->
            Thread.getAllStackTraces().keySet().stream()
                .noneMatch(thread -> thread.getName().startsWith("yr-task")));
  }

  @Test
  public void resultsBehaveAsInACluster() throws Exception {
    ResultsTest same = new ResultsTest();
    same.typedReferencesNeedNoCast();
    same.futuresGiveValuesAndErrors();
    same.aWorkerThatJoinsAFutureLendsItsCores();
    same.aGeneratorGivesItsItemsAndThenItsError();
    same.aGeneratorKeepsToItsWindowAndStopsWhenClosed();
    same.futuresEndWithTheirCallOrSession();
  }

  @Test
  public void valuesAreSerialized() throws Exception {
    int[] numbers = {1, 2};
    assertArrayEquals(new int[] {0, 2}, YR.function(LocalModeTest::clear).call(numbers).get());
    assertEquals(1, numbers[0]);
    assertTrue(YR.put(ByteBuffer.allocateDirect(1 << 20)).as(ByteBuffer.class).get().isReadOnly());
    assertThrows(YRException.class, () -> get(YR.function(Thread::currentThread).invoke()));
  }

  @Test
  public void anInstanceHasOrderStateANameAndAnEnd() throws Exception {
    InstanceHandler text = YR.instance(Text::new, "one", "").invoke();
    text.function(Text::add).invoke(YR.function(LocalModeTest::late).invoke());
    text.function(Text::save).invoke();
    ObjectRef second = YR.instance(Text::new, "one", "").invoke().function(Text::add).invoke("b");
    assertFails(4005, "timeout", () -> YR.get(second, 0));
    gate.countDown();
    assertEquals("ab", get(second));
    text.function(Text::load).invoke();
    assertEquals("ac", get(text.function(Text::add).invoke("c")));
    text.terminate();
    assertEquals(1, EVENTS.get());
    assertFails(1007, "terminated", text.function(Text::add).invoke("d"));
  }

  @Test
  public void failuresHaveTheCodesOfACluster() throws Exception {
    assertFails(2002, "no text", YR.instance(Text::refuse).invoke().function(Text::add).invoke(""));
    ObjectRef failed = YR.function(LocalModeTest::thirdTime).invoke();
    assertFails(4306, "by zero", YR.function(LocalModeTest::clear).invoke(failed));
    InvokeOptions retry = new InvokeOptions();
    retry.setRetryTimes(1);
    assertEquals(1, get(YR.function(LocalModeTest::thirdTime).options(retry).invoke()));
    YR.function(LocalModeTest::late).invoke(); // Finalize ends it
  }

  @Test
  public void whatNeedsANodeIsAnError() {
    InvokeOptions variable = new InvokeOptions().setEnvVars(Collections.singletonMap("A", "b"));
    InvokeOptions group = new InvokeOptions().setGroupName("g");
    assertFails(4006, "keys", () -> YR.kv().set("a", new byte[1]));
    assertFails(4006, "streams", () -> YR.createProducer("a"));
    assertFails(4006, "YR.nodes", YR::nodes);
    assertFails(
        4006, "python", () -> YR.function(PyFunction.of("os", "getpid", int.class)).invoke());
    assertFails(4006, "envVars", () -> YR.function(LocalModeTest::late).options(variable).invoke());
    assertFails(4006, "groups", () -> YR.instance(Text::new).options(group).invoke());
  }
}
