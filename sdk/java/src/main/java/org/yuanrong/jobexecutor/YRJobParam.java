package org.yuanrong.jobexecutor;

import com.fasterxml.jackson.annotation.JsonAutoDetect;
import com.fasterxml.jackson.annotation.JsonAutoDetect.Visibility;
import java.nio.file.Paths;
import java.util.ArrayList;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.logging.Logger;
import lombok.Getter;
import lombok.Setter;
import org.yuanrong.InvokeOptions;
import org.yuanrong.affinity.Affinity;
import org.yuanrong.errorcode.ErrorCode;
import org.yuanrong.exception.YRException;
import org.yuanrong.runtime.Errors;
import org.yuanrong.runtime.client.ObjectRef;
import org.yuanrong.runtime.util.Constants;

/** A program to run in the cluster. A bad value is error 50001. */
@Getter
@Setter
@JsonAutoDetect(
    getterVisibility = Visibility.NONE,
    isGetterVisibility = Visibility.NONE,
    setterVisibility = Visibility.NONE)
public class YRJobParam {
  private static final int CONCURRENCY = 100;

  private String jobName = "";

  /** The program, its code file, and any arguments. */
  private ArrayList<String> entryPoint;

  /** The folder of the code file on every node, and the job's working directory. */
  private String localCodePath;

  /** The content of the code file, as bytes or text, if the nodes do not have it. */
  private ObjectRef entryPointObjRef;

  /** What that file is called; by default as in the entry point. */
  private String entryPointFileName;

  private RuntimeEnv runtimeEnv;

  // The following fields control placement, and are not sent to the worker.
  private transient OBSoptions obsOptions;

  /** In millicores, 300 to 16000. */
  private transient int cpu = Constants.DEFAULT_CPU;

  /** In MB, 128 to 65536. */
  private transient int memory = Constants.DEFAULT_MEMORY;

  private transient List<Affinity> scheduleAffinities = new ArrayList<>();
  private transient boolean preferredPriority = true;
  private transient boolean requiredPriority;
  private transient Map<String, Float> customResources = new HashMap<>();
  private transient Map<String, String> customExtensions = new HashMap<>();

  public static Builder builder() {
    return new Builder();
  }

  public void setEntryPoint(ArrayList<String> entryPoint) throws YRException {
    checkEntryPoint(entryPoint);
    this.entryPoint = new ArrayList<>(entryPoint);
  }

  public void setCpu(int cpu) throws YRException {
    require(cpu >= 300 && cpu <= 16000, "The CPU value must be in [300, 16000], not " + cpu);
    this.cpu = cpu;
  }

  public void setMemory(int memory) throws YRException {
    require(
        memory >= 128 && memory <= 65536,
        "The memory value must be in [128, 65536], not " + memory);
    this.memory = memory;
  }

  /** Is ignored if there are OBS options. */
  public void setLocalCodePath(String path) throws YRException {
    require(path != null && !path.isEmpty(), "localCodePath cannot be an empty String.");
    if (isOnlySource(obsOptions)) {
      localCodePath = path;
    }
  }

  /** Is ignored if there is a local code path. */
  public void setObsOptions(OBSoptions options) {
    if (isOnlySource(localCodePath)) {
      obsOptions = options;
    }
  }

  public void setRuntimeEnv(RuntimeEnv runtimeEnv) {
    this.runtimeEnv = runtimeEnv;
  }

  public void setRuntimeEnv(String packageManager, String[] packages) {
    runtimeEnv = new RuntimeEnv();
    runtimeEnv.setPackageManager(packageManager);
    runtimeEnv.setPackages(packages);
  }

  public void addScheduleAffinity(Affinity affinity) {
    scheduleAffinities.add(affinity);
  }

  public void addCustomExtensions(String key, String value) {
    customExtensions.put(key, value);
  }

  public void preferredPriority(boolean inOrder) {
    preferredPriority = inOrder;
  }

  public void requiredPriority(boolean inOrder) {
    requiredPriority = inOrder;
  }

  /** Returns the entry point with the path of its code file. */
  public ArrayList<String> getLocalEntryPoint() throws YRException {
    require(entryPoint != null, "Failed to get entryPoint. EntryPoint should be set.");
    checkEntryPoint(entryPoint);
    ArrayList<String> command = new ArrayList<>(entryPoint);
    if (localCodePath != null && !command.get(1).startsWith("-")) {
      command.set(1, Paths.get(localCodePath).resolve(command.get(1)).toAbsolutePath().toString());
    }
    return command;
  }

  /** Returns the options of the instance that runs the job. */
  public InvokeOptions extractInvokeOptions() throws YRException {
    checkSource();
    return InvokeOptions.builder()
        .cpu(cpu)
        .memory(memory)
        .customResources(customResources)
        .customExtensions(customExtensions)
        .scheduleAffinity(scheduleAffinities)
        .preferredPriority(preferredPriority)
        .requiredPriority(requiredPriority)
        .build()
        .setConcurrency(CONCURRENCY);
  }

  static void require(boolean holds, String message) throws YRException {
    if (!holds) {
      throw Errors.of(ErrorCode.ERR_JOB_USER_CODE_EXCEPTION, message);
    }
  }

  private void checkSource() throws YRException {
    require(
        localCodePath != null || obsOptions != null,
        "Either YRJobParam.obsOptions or YRJobParam.localCodePath should be set");
  }

  private static void checkEntryPoint(List<String> words) throws YRException {
    require(
        words != null && words.size() >= 2,
        "Length of the entryPoint is below 2: it needs a program and a code file, such as [python3,"
            + " train.py]");
  }

  private static boolean isOnlySource(Object other) {
    if (other != null) {
      Logger.getLogger(YRJobParam.class.getName())
          .warning("a job has obsOptions or localCodePath; the second is ignored");
    }
    return other == null;
  }

  /** Builds one {@link YRJobParam}. */
  public static class Builder {
    private final YRJobParam job = new YRJobParam();

    public Builder jobName(String name) {
      job.setJobName(name);
      return this;
    }

    public Builder entryPoint(ArrayList<String> words) throws YRException {
      job.setEntryPoint(words);
      return this;
    }

    public Builder runtimeEnv(RuntimeEnv packages) {
      job.setRuntimeEnv(packages);
      return this;
    }

    public Builder obsOptions(OBSoptions options) {
      job.setObsOptions(options);
      return this;
    }

    public Builder localCodePath(String path) throws YRException {
      job.setLocalCodePath(path);
      return this;
    }

    public Builder cpu(int millicores) throws YRException {
      job.setCpu(millicores);
      return this;
    }

    public Builder memory(int megabytes) throws YRException {
      job.setMemory(megabytes);
      return this;
    }

    public Builder addScheduleAffinity(Affinity affinity) {
      job.addScheduleAffinity(affinity);
      return this;
    }

    public Builder scheduleAffinity(List<Affinity> affinities) {
      job.setScheduleAffinities(new ArrayList<>(affinities));
      return this;
    }

    public Builder preferredPriority(boolean inOrder) {
      job.setPreferredPriority(inOrder);
      return this;
    }

    public Builder requiredPriority(boolean inOrder) {
      job.setRequiredPriority(inOrder);
      return this;
    }

    public YRJobParam build() {
      return job;
    }
  }
}
