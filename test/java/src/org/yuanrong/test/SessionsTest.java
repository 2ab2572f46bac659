package org.yuanrong.test;

import static org.junit.Assert.assertEquals;
import static org.junit.Assert.assertFalse;
import static org.junit.Assert.assertThrows;
import static org.junit.Assert.assertTrue;

import java.io.File;
import java.nio.ByteBuffer;
import java.nio.file.Files;
import java.nio.file.Paths;
import java.util.Arrays;
import java.util.Set;
import java.util.concurrent.Callable;
import java.util.concurrent.ConcurrentHashMap;
import java.util.concurrent.FutureTask;
import org.junit.Test;
import org.yuanrong.Config;
import org.yuanrong.ConfigManager;
import org.yuanrong.InvokeOptions;
import org.yuanrong.api.ClientInfo;
import org.yuanrong.api.YR;
import org.yuanrong.errorcode.ErrorCode;
import org.yuanrong.exception.YRException;
import org.yuanrong.function.CppFunction;
import org.yuanrong.runtime.client.ObjectRef;

/** Init, Finalize, contexts and the configuration. */
public class SessionsTest extends ClusterTest {
  /** Leaves the job, and returns a builder that names the node by its address. */
  private static Config.Builder addressed() throws YRException {
    ConfigManager found = ConfigManager.getInstance();
    leave();
    return Config.builder()
        .serverAddress(found.getServerAddress())
        .serverAddressPort(found.getServerAddressPort())
        .dataSystemAddress(found.getDataSystemAddress())
        .dataSystemAddressPort(found.getDataSystemAddressPort())
        .logDir(null)
        .logLevel(null);
  }

  @Test
  public void beforeAndAfter() throws Exception {
    assertFails(4001, "Cannot init YR twice", YR::init);
    ObjectRef old = YR.put(1);
    leave();
    assertFails(9000, "", YR::Finalize);
    assertFails(4001, "please init YR first", () -> YR.function(Tally::twice).invoke(1));
    assertFails(4001, "please init YR first", old);
    assertTrue(YR.init().getJobID().matches("job-[0-9a-f]{8}"));
  }

  @Test
  public void aBadConfigurationCanBeCorrected() throws Exception {
    Config config = addressed().isInCluster(false).build();
    assertFails(
        4001, "dataSystemAddress is invalid", () -> YR.init(new Config("", "127.0.0.1", "", "")));
    assertFails(
        4001, "serverAddress is invalid", () -> YR.init(new Config("", "localhost", "", "")));
    assertFails(
        4001, "functionURN is invalid", () -> YR.init(Config.builder().functionURN("a:b").build()));
    assertFails(
        1001,
        "cannot be set to true at the same time",
        () -> YR.init(Config.builder().isThreadLocal(true).enableSetContext(true).build()));
    config.setRecycleTime(3001);
    assertFails(1001, "recycleTime", () -> YR.init(config));
    config.setRecycleTime(3000);
    YR.init(config);
    assertFails(4006, "Not support exit out of cluster", YR::exit);
    assertFails(1015, "invalid function", YR.function(CppFunction.of("Add")).invoke(1));
  }

  @Test
  public void anAddressWithASchemeIsReachedOverTcp() throws Exception {
    Config.Builder remote = addressed().serverAddress("http://127.0.0.1").dataSystemAddress("");
    assertThrows(YRException.class, () -> YR.init(remote.iamAuthToken("wrong").build()));
    Config config = remote.iamAuthToken(System.getenv("CLUSTER_TOKEN")).build();
    YR.init(config);
    assertFalse(config.isInCluster());
    assertEquals("127.0.0.1", config.getDataSystemAddress());
    ByteBuffer sent = ByteBuffer.allocateDirect(2 << 20).putLong(1 << 20, 42);
    assertEquals(sent, get(YR.function(ValuesTest::same).invoke(sent, true)));
  }

  @Test
  public void theJobsVariablesAreExpanded() throws Exception {
    Config config = addressed().functionURN(URN).build();
    config
        .getCustomEnvs()
        .put("LD_LIBRARY_PATH", "${LD_LIBRARY_PATH}:${YR_FUNCTION_LIB_PATH}/native");
    YR.init(config);
    String path = (String) get(YR.function(Tally::variable).invoke("LD_LIBRARY_PATH"));
    assertTrue(path, path.endsWith("/build/java/tests/native") && !path.contains("$"));
  }

  @Test
  public void contextsAreJobsOfTheirOwn() throws Exception {
    Config config = addressed().enableSetContext(true).build();
    for (ClientInfo client : Arrays.asList(YR.init(config), YR.init(config))) {
      YR.setContext(client.getContext());
      assertEquals(client.getJobID(), get(YR.function(Tally::variable).invoke("YR_JOB_ID")));
      YR.finalize(client.getContext());
      assertFails(4001, "please init YR first", () -> YR.setContext(client.getContext()));
      assertFails(4001, "please init YR first", () -> YR.finalize(client.getContext()));
    }
  }

  @Test
  public void threadsHaveSessionsOfTheirOwn() throws Exception {
    Set<String> jobs = ConcurrentHashMap.newKeySet();
    inThreads(
        4,
        () -> {
          jobs.add(YR.init(Config.builder().isThreadLocal(true).build()).getJobID());
          assertEquals(1, get(YR.put(1)));
          YR.Finalize();
          return null;
        });
    assertEquals(4, jobs.size());
    assertEquals(1, get(YR.put(1)));
  }

  @Test
  public void closedSessionsKeepNoDescriptorsOrMappings() throws Exception {
    Callable<Long> held =
        () ->
            new File("/proc/self/fd").list().length
                + Files.readAllLines(Paths.get("/proc/self/maps")).stream()
                    .filter(line -> line.contains("memfd:"))
                    .count();
    long before = held.call();
    for (int i = 0; i < 30; i++) {
      get(YR.put(new byte[100_000]));
      leave();
      join();
    }
    long more = held.call() - before;
    assertTrue(more + " more", more < 15);
  }

  @Test
  public void finalizeWakesWhoWaits() throws Exception {
    ObjectRef never =
        YR.instance(Tally::new)
            .options(new InvokeOptions().setGroupName("never"))
            .invoke()
            .function(Tally::pid)
            .invoke();
    FutureTask<YRException> waiter =
        new FutureTask<>(() -> assertThrows(YRException.class, () -> YR.get(never, -1)));
    Thread thread = new Thread(waiter);
    thread.start();
    eventually("it waits", () -> Arrays.toString(thread.getStackTrace()).contains("Core.get"));
    leave();
    assertEquals(ErrorCode.ERR_FINALIZED, waiter.get().getErrorCode());
  }
}
