package org.yuanrong;

import com.fasterxml.jackson.annotation.JsonIgnore;
import com.google.gson.Gson;
import com.google.gson.JsonSyntaxException;
import java.util.ArrayList;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import lombok.AllArgsConstructor;
import lombok.Data;
import lombok.NoArgsConstructor;
import lombok.experimental.Accessors;
import org.yuanrong.affinity.Affinity;
import org.yuanrong.affinity.AffinityKind;
import org.yuanrong.affinity.AffinityScope;
import org.yuanrong.affinity.AffinityType;
import org.yuanrong.affinity.LabelOperator;
import org.yuanrong.runtime.util.Constants;
import org.yuanrong.utils.SdkUtils;

/**
 * What a function or an instance needs, where it runs, and what happens when it fails.
 *
 * <pre>{@code
 * InvokeOptions options = InvokeOptions.builder().cpu(1000).memory(1024).build();
 * InstanceHandler counter = YR.instance(Counter::new).options(options).invoke();
 * }</pre>
 */
@Data
@NoArgsConstructor
@Accessors(chain = true)
public class InvokeOptions {
  /** In millicores. */
  private int cpu = Constants.DEFAULT_CPU;

  /** In MiB; also the limit of a Java worker's heap. */
  private int memory = Constants.DEFAULT_MEMORY;

  private Map<String, Float> customResources = new HashMap<>();

  /** Options by name, such as {@code Concurrency} and {@code lifecycle}. */
  private Map<String, String> customExtensions = new HashMap<>();

  @JsonIgnore private Map<String, String> createOptions = new HashMap<>();
  private Map<String, String> podLabels = new HashMap<>();

  /** The labels of an instance, which the affinities of other work can match. */
  private List<String> labels = new ArrayList<>();

  private Map<String, String> affinity = new HashMap<>();

  /** How often a function is called again when its worker dies. */
  private int retryTimes;

  private int priority;
  private int instancePriority;

  /** How long to wait for a node with free capacity; -1 is no limit. */
  private long scheduleTimeoutMs = 30_000;

  /** How often an instance is restarted when its worker dies. */
  private int recoverRetryTimes;

  private List<Affinity> scheduleAffinities = new ArrayList<>();

  /** Of the preferred affinities, the first that some node meets wins. */
  private boolean preferredPriority = true;

  /** Of the required affinities, the first that some node meets wins. */
  private boolean requiredPriority;

  /** A node that meets no preferred affinity is not taken. */
  private boolean preferredAntiOtherLabels;

  private boolean needOrder;
  private boolean preemptedAllowed;

  /** The group with which the instance is created. */
  private String groupName;

  private Map<String, String> envVars = new HashMap<>();
  private String traceId;
  private Map<String, String> aliasParams = new HashMap<>();

  /** Makes a copy with collections of its own. */
  public InvokeOptions(InvokeOptions other) {
    cpu = other.cpu;
    memory = other.memory;
    customResources = copy(other.customResources);
    customExtensions = copy(other.customExtensions);
    createOptions = copy(other.createOptions);
    podLabels = copy(other.podLabels);
    labels = copy(other.labels);
    affinity = copy(other.affinity);
    retryTimes = other.retryTimes;
    priority = other.priority;
    instancePriority = other.instancePriority;
    scheduleTimeoutMs = other.scheduleTimeoutMs;
    recoverRetryTimes = other.recoverRetryTimes;
    scheduleAffinities = copy(other.scheduleAffinities);
    preferredPriority = other.preferredPriority;
    requiredPriority = other.requiredPriority;
    preferredAntiOtherLabels = other.preferredAntiOtherLabels;
    needOrder = other.needOrder;
    preemptedAllowed = other.preemptedAllowed;
    groupName = other.groupName;
    envVars = copy(other.envVars);
    traceId = other.traceId;
    aliasParams = copy(other.aliasParams);
  }

  public static Builder builder() {
    return new Builder();
  }

  public void setCustomExtensions(Map<String, String> extensions) {
    customExtensions = new HashMap<>();
    copy(extensions).forEach(this::addCustomExtensions);
  }

  /** Adds an extension; {@code POST_START_EXEC} goes to the create options instead. */
  public void addCustomExtensions(String key, String value) {
    (Constants.POST_START_EXEC.equals(key) ? createOptions : customExtensions).put(key, value);
  }

  /** Sets how many calls one worker runs at a time, from 1 to 1000. */
  public InvokeOptions setConcurrency(int concurrency) {
    addCustomExtensions(Constants.CONCURRENCY, Integer.toString(concurrency));
    return this;
  }

  public void setRetryTimes(int retryTimes) {
    SdkUtils.validateNonNegative(retryTimes, "retryTimes");
    this.retryTimes = retryTimes;
  }

  public void setPriority(int priority) {
    SdkUtils.validateNonNegative(priority, "priority");
    this.priority = priority;
  }

  /** Returns the affinities and their priorities as JSON. */
  public String affinityMsgToJsonStr() {
    return new Gson()
        .toJson(new Affinities(scheduleAffinities, preferredPriority, requiredPriority));
  }

  /** Takes the affinities and {@code preferredPriority} from such JSON, unless it is empty. */
  public void parserAffinityMsgFromJsonStr(String json) throws JsonSyntaxException {
    Affinities parsed = new Gson().fromJson(json, Affinities.class);
    if (parsed != null) {
      scheduleAffinities = copy(parsed.scheduleAffinities);
      preferredPriority = parsed.preferredPriority;
    }
  }

  private static <V> Map<String, V> copy(Map<String, V> map) {
    return map == null ? new HashMap<>() : new HashMap<>(map);
  }

  private static <V> List<V> copy(List<V> list) {
    return list == null ? new ArrayList<>() : new ArrayList<>(list);
  }

  @AllArgsConstructor
  private static final class Affinities {
    List<Affinity> scheduleAffinities;
    boolean preferredPriority;
    boolean requiredPriority;
  }

  /** Builds {@link InvokeOptions}. A method that takes a map adds to the existing entries. */
  public static class Builder {
    private final InvokeOptions options = new InvokeOptions();

    public Builder cpu(int cpu) {
      options.setCpu(cpu);
      return this;
    }

    public Builder memory(int memory) {
      options.setMemory(memory);
      return this;
    }

    public Builder recoverRetryTimes(int recoverRetryTimes) {
      options.setRecoverRetryTimes(recoverRetryTimes);
      return this;
    }

    public Builder preferredPriority(boolean preferredPriority) {
      options.setPreferredPriority(preferredPriority);
      return this;
    }

    public Builder requiredPriority(boolean requiredPriority) {
      options.setRequiredPriority(requiredPriority);
      return this;
    }

    public Builder preferredAntiOtherLabels(boolean preferredAntiOtherLabels) {
      options.setPreferredAntiOtherLabels(preferredAntiOtherLabels);
      return this;
    }

    public Builder needOrder(boolean needOrder) {
      options.setNeedOrder(needOrder);
      return this;
    }

    public Builder scheduleTimeoutMs(long scheduleTimeoutMs) {
      options.setScheduleTimeoutMs(scheduleTimeoutMs);
      return this;
    }

    public Builder preemptedAllowed(boolean preemptedAllowed) {
      options.setPreemptedAllowed(preemptedAllowed);
      return this;
    }

    public Builder priority(int priority) {
      options.setPriority(priority);
      return this;
    }

    public Builder instancePriority(int instancePriority) {
      options.setInstancePriority(instancePriority);
      return this;
    }

    public Builder groupName(String groupName) {
      options.setGroupName(groupName);
      return this;
    }

    public Builder traceId(String traceId) {
      options.setTraceId(traceId);
      return this;
    }

    public Builder addCustomResource(String name, Float amount) {
      options.customResources.put(name, amount);
      return this;
    }

    public Builder customResources(Map<String, Float> resources) {
      options.customResources.putAll(resources);
      return this;
    }

    public Builder addCustomExtension(String key, String value) {
      options.addCustomExtensions(key, value);
      return this;
    }

    public Builder addCustomExtensions(String key, String value) {
      return addCustomExtension(key, value);
    }

    public Builder customExtensions(Map<String, String> extensions) {
      extensions.forEach(options::addCustomExtensions);
      return this;
    }

    public Builder addPodLabel(String key, String value) {
      options.podLabels.put(key, value);
      return this;
    }

    public Builder podLabels(Map<String, String> labels) {
      options.podLabels.putAll(labels);
      return this;
    }

    public Builder addAliasParam(String key, String value) {
      options.aliasParams.put(key, value);
      return this;
    }

    public Builder aliasParams(Map<String, String> params) {
      options.aliasParams.putAll(params);
      return this;
    }

    public Builder addLabel(String label) {
      options.labels.add(label);
      return this;
    }

    public Builder addInstanceAffinity(AffinityType type, List<LabelOperator> operators) {
      return addScheduleAffinity(new Affinity(AffinityKind.INSTANCE, type, operators));
    }

    public Builder addInstanceAffinity(
        AffinityType type, List<LabelOperator> operators, AffinityScope scope) {
      return addScheduleAffinity(new Affinity(AffinityKind.INSTANCE, type, operators, scope));
    }

    public Builder addResourceAffinity(AffinityType type, List<LabelOperator> operators) {
      return addScheduleAffinity(new Affinity(AffinityKind.RESOURCE, type, operators));
    }

    public Builder addScheduleAffinity(Affinity affinity) {
      options.scheduleAffinities.add(affinity);
      return this;
    }

    /** Replaces the affinities. */
    public Builder scheduleAffinity(List<Affinity> affinities) {
      options.scheduleAffinities = copy(affinities);
      return this;
    }

    public InvokeOptions build() {
      return new InvokeOptions(options);
    }
  }
}
