package org.yuanrong.test;

import static org.junit.Assert.assertEquals;
import static org.junit.Assert.assertNotEquals;
import static org.junit.Assert.assertThrows;
import static org.junit.Assert.assertTrue;

import java.util.ArrayList;
import java.util.Arrays;
import java.util.Collections;
import java.util.List;
import org.junit.Test;
import org.yuanrong.Group;
import org.yuanrong.GroupOptions;
import org.yuanrong.InvokeOptions;
import org.yuanrong.affinity.Affinity;
import org.yuanrong.affinity.AffinityScope;
import org.yuanrong.affinity.AffinityType;
import org.yuanrong.affinity.Condition;
import org.yuanrong.affinity.InstanceAffinity;
import org.yuanrong.affinity.LabelOperator;
import org.yuanrong.affinity.OperatorType;
import org.yuanrong.affinity.Selector;
import org.yuanrong.api.Node;
import org.yuanrong.api.YR;
import org.yuanrong.call.FunctionHandler;
import org.yuanrong.exception.YRException;
import org.yuanrong.runtime.client.ObjectRef;
import org.yuanrong.runtime.util.Constants;

/** Resources, affinities and groups. The node has one ssd, and the label zone=a. */
public class PlacementTest extends ClusterTest {
  private static ObjectRef call(InvokeOptions.Builder options) throws YRException {
    return YR.instance(Tally::new).options(options.build()).invoke().function(Tally::add).invoke(1);
  }

  private static List<LabelOperator> zone(String name) {
    return Arrays.asList(new LabelOperator(OperatorType.LABEL_IN, "zone", Arrays.asList(name)));
  }

  private static void assertNoPlace(InvokeOptions.Builder options, String label)
      throws YRException {
    ObjectRef result = call(options.scheduleTimeoutMs(100));
    YRException e = assertThrows(YRException.class, () -> get(result));
    assertTrue(e.getMessage(), e.getMessage().contains(label));
  }

  @Test
  public void nodes() throws Exception {
    Node node = YR.nodes().get(0);
    assertTrue(node.isAlive());
    assertEquals(1f, node.getResources().get("ssd"), 0);
    assertEquals(Arrays.asList("a"), node.getLabels().get("zone"));
    assertFails(1006, "ssd", call(InvokeOptions.builder().addCustomResource("ssd", 2f)));
  }

  @Test
  public void affinities() throws Exception {
    assertEquals(
        1,
        get(
            call(
                InvokeOptions.builder()
                    .addLabel("cache")
                    .addResourceAffinity(AffinityType.REQUIRED, zone("a"))
                    .addResourceAffinity(AffinityType.PREFERRED, zone("b")))));
    assertNoPlace(
        InvokeOptions.builder().addResourceAffinity(AffinityType.REQUIRED, zone("b")), "zone");
    assertNoPlace(
        InvokeOptions.builder()
            .addResourceAffinity(AffinityType.PREFERRED, zone("b"))
            .preferredAntiOtherLabels(true),
        "zone");
    Selector cache = new Selector(new Condition("cache", OperatorType.LABEL_EXISTS));
    assertEquals(
        1,
        get(
            call(
                InvokeOptions.builder()
                    .addScheduleAffinity(
                        new Affinity(
                            new InstanceAffinity(
                                AffinityType.REQUIRED, cache, AffinityScope.NODE))))));
    assertNoPlace(
        InvokeOptions.builder()
            .addScheduleAffinity(
                new Affinity(
                    new InstanceAffinity(AffinityType.REQUIRED_ANTI, cache, AffinityScope.NODE))),
        "cache");
  }

  @Test
  public void aGroupStartsAndEndsTogether() throws Exception {
    Group group = new Group("pair", new GroupOptions(TIMEOUT));
    assertFails(1001, "group not exist", group::invoke);
    assertFails(1001, "group not exist", group::Wait);
    List<ObjectRef> pids = new ArrayList<>();
    for (int i = 0; i < 2; i++) {
      pids.add(
          YR.instance(Tally::new)
              .options(new InvokeOptions().setGroupName("pair"))
              .invoke()
              .function(Tally::pid)
              .invoke());
    }
    group.invoke();
    group.invoke();
    group.Wait();
    List<Object> members = YR.get(pids, TIMEOUT);
    group.terminate();
    for (Object pid : members) {
      awaitEnd(pid);
    }
  }

  @Test
  public void aGroupThatDoesNotFitHasNoMembers() throws Exception {
    InvokeOptions.Builder options =
        InvokeOptions.builder().groupName("greedy").addCustomResource("ssd", 1f);
    List<ObjectRef> results = Arrays.asList(call(options), call(options));
    Group group = new Group("greedy", new GroupOptions(1));
    group.invoke();
    assertThrows(YRException.class, group::Wait);
    assertNotEquals(
        4005,
        assertThrows(YRException.class, () -> YR.get(results, TIMEOUT, true))
            .getErrorCode()
            .getValue());
    group.terminate();
  }

  @Test
  public void optionsAreCopied() {
    InvokeOptions options =
        InvokeOptions.builder()
            .addCustomExtension(Constants.POST_START_EXEC, "true")
            .addResourceAffinity(AffinityType.REQUIRED, zone("a"))
            .build();
    assertEquals(
        Collections.singletonMap(Constants.POST_START_EXEC, "true"), options.getCreateOptions());
    FunctionHandler<Integer> handler = YR.function(Tally::twice).options(options);
    assertEquals(options, handler.getOptions());
    options.getCustomExtensions().put("later", "yes");
    assertTrue(handler.getOptions().getCustomExtensions().isEmpty());

    InvokeOptions parsed = new InvokeOptions();
    parsed.parserAffinityMsgFromJsonStr(options.affinityMsgToJsonStr());
    parsed.parserAffinityMsgFromJsonStr("");
    assertEquals(options.getScheduleAffinities(), parsed.getScheduleAffinities());
    assertThrows(IllegalArgumentException.class, () -> options.setPriority(-1));
  }
}
