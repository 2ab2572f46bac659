package org.yuanrong.test;

import static org.junit.Assert.assertEquals;
import static org.junit.Assert.assertFalse;
import static org.junit.Assert.assertThrows;
import static org.junit.Assert.assertTrue;

import com.fasterxml.jackson.annotation.JsonIgnore;
import java.util.ArrayList;
import java.util.Arrays;
import java.util.List;
import java.util.Map;
import java.util.concurrent.CyclicBarrier;
import java.util.concurrent.TimeUnit;
import org.junit.Test;
import org.yuanrong.ExistenceOpt;
import org.yuanrong.InvokeOptions;
import org.yuanrong.api.YR;
import org.yuanrong.call.InstanceHandler;
import org.yuanrong.call.JavaInstanceHandler;
import org.yuanrong.errorcode.ModuleCode;
import org.yuanrong.exception.YRException;
import org.yuanrong.function.JavaInstanceClass;
import org.yuanrong.function.JavaInstanceMethod;
import org.yuanrong.function.YRFunc0;
import org.yuanrong.function.YRFunc1;
import org.yuanrong.function.YRFuncVoid1;
import org.yuanrong.runtime.client.ObjectRef;

/** Instances: order, names, handles, state and their end. */
public class InstancesTest extends ClusterTest {
  static class Meeting {
    final CyclicBarrier barrier;

    Meeting(int parties) {
      barrier = new CyclicBarrier(parties);
    }

    int meet() throws Exception {
      return barrier.await();
    }
  }

  public static class Lopsided extends Tally {
    @JsonIgnore int scratch; // leaves the class to Jackson

    public int getExtra() {
      return 1;
    }
  }

  private static InstanceHandler tally(InvokeOptions.Builder options) throws YRException {
    return YR.instance(Tally::new).options(options.build()).invoke();
  }

  private static Object add(InstanceHandler tally, int amount) throws YRException {
    return get(tally.function(Tally::add).invoke(amount));
  }

  private static Object pid(InstanceHandler instance) throws YRException {
    return get(instance.function(Tally::pid).invoke());
  }

  private static void crash(InstanceHandler instance) throws Exception {
    Object pid = pid(instance);
    signal("KILL", pid);
    awaitEnd(pid);
  }

  static InstanceHandler use(List<InstanceHandler> handles) throws YRException {
    add(handles.get(0), 1);
    return handles.get(0);
  }

  @Test
  public void callsRunInOrder() throws Exception {
    InstanceHandler tally = YR.instance(Tally::new).invoke();
    assertTrue(tally.isNeedOrder());
    List<ObjectRef> totals = new ArrayList<>();
    for (int i = 0; i < 1000; i++) {
      totals.add(tally.function(Tally::add).invoke(1));
    }
    for (int i = 0; i < 1000; i++) {
      assertEquals(i + 1, get(totals.get(i)));
    }
    assertFails(2002, "IndexOutOfBoundsException", tally.function(Tally::outOfBounds).invoke());
    int factor = totals.size();
    assertEquals(3000, get(tally.function((Tally t, Integer n) -> t.add(n * factor)).invoke(2)));
  }

  @Test
  public void concurrentCallsMeet() throws Exception {
    InstanceHandler meeting =
        YR.instance(Meeting::new).options(new InvokeOptions().setConcurrency(10)).invoke(10);
    assertFalse(meeting.isNeedOrder());
    inThreads(10, () -> get(meeting.function(Meeting::meet).invoke()));
  }

  @Test
  public void badOptionsAreRefused() {
    assertFails(
        1001,
        "is invalid, which must be non-nagative",
        () -> tally(InvokeOptions.builder().recoverRetryTimes(-1)));
    for (InvokeOptions.Builder options :
        Arrays.asList(
            InvokeOptions.builder().addCustomExtension("Concurrency", "0"),
            InvokeOptions.builder().addCustomExtension("Concurrency", "1001"),
            InvokeOptions.builder().addPodLabel("-a", "b"),
            InvokeOptions.builder().addCustomExtension("DELEGATE_DIRECTORY_QUOTA", "x"))) {
      assertFails(1001, "failed to CreateInstance, err 1001", () -> tally(options));
    }
    assertFails(
        1001,
        "",
        () ->
            add(
                tally(
                    InvokeOptions.builder().addCustomExtension("Concurrency", "2").needOrder(true)),
                1));
    assertFails(
        1001, "64 bytes", () -> YR.instance(Tally::new, String.format("%064d", 0)).invoke());
    assertFails(4004, "no instance", () -> add(new InstanceHandler(), 1));
  }

  @Test
  public void aFailedCreationIsTheResultOfCalls() throws Exception {
    YRException e =
        assertFails(
            2002,
            "failed to create instance due to the cause:",
            YR.instance(Meeting::new).invoke(-1).function(Meeting::meet).invoke());
    assertEquals(ModuleCode.RUNTIME_CREATE, e.getModuleCode());
    assertEquals(IllegalArgumentException.class, e.getCause().getClass());
    assertFails(
        2002,
        "ClassNotFoundException: no.Such",
        YR.instance(JavaInstanceClass.of("no.Such"))
            .setUrn(URN)
            .invoke()
            .function(JavaInstanceMethod.of("f"))
            .invoke());
  }

  @Test
  public void byName() throws Exception {
    JavaInstanceHandler tally =
        YR.instance(JavaInstanceClass.of(Tally.class.getName())).setUrn(URN).invoke();
    assertEquals(2, get(tally.function(JavaInstanceMethod.of("twice", int.class)).invoke(1)));
    JavaInstanceHandler copy = (JavaInstanceHandler) get(YR.put(tally));
    assertEquals("default/0-test-java/$latest", copy.getFunctionId());
    assertEquals(5L, get(copy.function(JavaInstanceMethod.of("add", long.class)).invoke(5)));
  }

  @Test
  public void aNameIsOneInstanceAndItsHandleTravels() throws Exception {
    assertEquals(1, add(YR.instance(Tally::new, "tally", "here").invoke(), 1));
    InstanceHandler again = YR.getInstance(Tally::new, "tally", "here").invoke();
    assertEquals(
        3,
        add(
            (InstanceHandler) get(YR.function(InstancesTest::use).invoke(Arrays.asList(again))),
            1));
    assertEquals(1, add(YR.instance(Tally::new, "tally").invoke(), 1));
  }

  @Test
  public void onlyDetachedInstancesOutliveTheJob() throws Exception {
    Object ordinary = pid(tally(InvokeOptions.builder()));
    InstanceHandler detached =
        tally(InvokeOptions.builder().addCustomExtensions("lifecycle", "detached"));
    add(detached, 4);
    Map<String, String> exported = detached.exportHandler();
    assertEquals("0", exported.get("apiType"));
    leave();
    awaitEnd(ordinary);
    join();
    InstanceHandler imported = new InstanceHandler();
    imported.importHandler(exported);
    assertEquals(5, add(imported, 1));
    imported.terminate(true);
    assertThrows(YRException.class, () -> add(imported, 1));
  }

  @Test
  public void theShutdownHookRunsHoweverTheEndIsAskedFor() throws Exception {
    List<YRFuncVoid1<InstanceHandler>> ways =
        Arrays.asList(
            InstanceHandler::terminate,
            tally -> signal("TERM", pid(tally)),
            tally -> tally.function(YR::exit).invoke());
    for (YRFuncVoid1<InstanceHandler> end : ways) {
      InstanceHandler tally =
          tally(InvokeOptions.builder().addCustomExtension("GRACEFUL_SHUTDOWN_TIME", "77"));
      Object birth = get(tally.function(Tally::birth).invoke());
      Object pid = pid(tally);
      end.apply(tally);
      awaitEnd(pid);
      assertEquals(
          "way " + ways.indexOf(end), 77, YR.kv().read((String) birth, TIMEOUT, int.class));
    }
  }

  @Test
  public void aNewInstanceMayStartBeforeItIsTerminated() throws Exception {
    YRFunc0<Tally> factory =
        () -> {
          YR.kv().write("constructed", true, ExistenceOpt.NONE);
          return new Tally();
        };
    long start = System.nanoTime();
    YR.instance(factory).invoke().terminate();
    boolean gaveUp = System.nanoTime() - start > TimeUnit.SECONDS.toNanos(2); // on a loaded machine
    assertTrue(gaveUp || (boolean) YR.kv().read("constructed", TIMEOUT, boolean.class));
  }

  @Test
  public void stateIsSavedAndLoaded() throws Exception {
    InstanceHandler tally = tally(InvokeOptions.builder());
    tally.function(Tally::save).invoke();
    assertEquals(1, add(tally, 1));
    tally.function(Tally::load).invoke();
    assertEquals(0, add(tally, 0));
    assertEquals(1, get(tally.function(Tally::recoveries).invoke()));
    assertFails(4006, "method of an instance", YR::saveState);
  }

  @Test
  public void aRestartGoesOnFromTheLastState() throws Exception {
    InstanceHandler tally = tally(InvokeOptions.builder().recoverRetryTimes(2));
    Object birth = get(tally.function(Tally::birth).invoke());
    crash(tally);
    assertEquals(birth, get(tally.function(Tally::birth).invoke()));
    assertEquals(1, get(tally.function(Tally::recoveries).invoke()));
    add(tally, 5);
    tally.function(Tally::save).invoke();
    add(tally, 1);
    crash(tally);
    assertEquals(5, add(tally, 0));
    crash(tally);
    assertFails(1007, "SIGKILL", () -> add(tally, 0));
  }

  @Test
  public void stateThatCannotBeRead() throws Exception {
    InstanceHandler lopsided =
        YR.instance(Lopsided::new).options(new InvokeOptions().setRecoverRetryTimes(1)).invoke();
    crash(lopsided);
    assertEquals(
        "the constructor ran again", 1, get(lopsided.function(Tally::recoveries).invoke()));
    YRFunc1<Tally, Object> roundTrip =
        tally -> {
          tally.save();
          tally.load();
          return null;
        };
    assertFails(
        2002,
        "Catch MismatchedInputException while running LoadInstance",
        lopsided.function(roundTrip).invoke());
  }
}
