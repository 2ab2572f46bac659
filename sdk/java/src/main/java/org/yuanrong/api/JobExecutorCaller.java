package org.yuanrong.api;

import java.util.Arrays;
import java.util.LinkedHashMap;
import java.util.Map;
import java.util.TreeMap;
import java.util.WeakHashMap;
import java.util.concurrent.ConcurrentHashMap;
import org.yuanrong.call.InstanceHandler;
import org.yuanrong.errorcode.ErrorCode;
import org.yuanrong.exception.YRException;
import org.yuanrong.jobexecutor.JobExecutor;
import org.yuanrong.jobexecutor.YRJobInfo;
import org.yuanrong.jobexecutor.YRJobParam;
import org.yuanrong.jobexecutor.YRJobStatus;
import org.yuanrong.runtime.Errors;
import org.yuanrong.runtime.Session;
import org.yuanrong.runtime.util.Constants;

/** The jobs of a session, behind the methods of {@link YR} with the same names. */
public class JobExecutorCaller {
  private static final int ANSWER_TIMEOUT_SEC = 30;
  private static final Map<Session, Map<String, Job>> JOBS = new WeakHashMap<>();

  public static String submitJob(YRJobParam param) throws YRException {
    try {
      if (param == null || param.getObsOptions() != null) {
        throw Errors.invalid(
            "a job needs a YRJobParam with a localCodePath: yr downloads nothing from OBS");
      }
      param.getLocalEntryPoint(); // these two validate the job before a worker starts
      if (param.getRuntimeEnv() != null) {
        param.getRuntimeEnv().toCommand();
      }
      Session.current().handleFor("jobs");
      InstanceHandler executor =
          YR.instance(JobExecutor::new).options(param.extractInvokeOptions()).invoke(param);
      jobs().put(executor.getInstanceId(), new Job(executor));
      return executor.getInstanceId();
    } catch (YRException e) {
      throw translated(e);
    }
  }

  public static void stopJob(String id) throws YRException {
    try {
      find(id).stop();
    } catch (YRException e) {
      throw translated(e);
    }
  }

  public static YRJobInfo getYrJobInfo(String id) throws YRException {
    try {
      return find(id).refresh();
    } catch (YRException e) {
      throw translated(e);
    }
  }

  public static YRJobStatus getJobStatus(String id) throws YRException {
    return getYrJobInfo(id).getStatus();
  }

  public static Map<String, YRJobInfo> listJobs() throws YRException {
    Map<String, YRJobInfo> all = new TreeMap<>();
    try {
      for (Map.Entry<String, Job> job : jobs().entrySet()) {
        all.put(job.getKey(), job.getValue().refresh());
      }
    } catch (YRException e) {
      throw translated(e);
    }
    return all;
  }

  public static Map<String, YRJobInfo> listJobs(String... ids) throws YRException {
    Map<String, YRJobInfo> some = new LinkedHashMap<>();
    for (String id : ids) {
      some.put(id, getYrJobInfo(id));
    }
    return some;
  }

  public static void deleteJob(String id) throws YRException {
    stopJob(id);
    jobs().remove(id);
  }

  private static synchronized Map<String, Job> jobs() throws YRException {
    return JOBS.computeIfAbsent(Session.current(), session -> new ConcurrentHashMap<>());
  }

  private static Job find(String id) throws YRException {
    Job job = id == null ? null : jobs().get(id);
    if (job == null) {
      throw Errors.invalid(
          "this session has no job \"" + id + "\"; YR.listJobs() shows those that it has");
    }
    return job;
  }

  private static YRException translated(YRException e) {
    ErrorCode code = ErrorCode.ERR_JOB_INNER_SYSTEM_EXCEPTION;
    if (isOneOf(e, 1001, 4001, 4008, 50001)) {
      code = ErrorCode.ERR_JOB_USER_CODE_EXCEPTION;
    } else if (isOneOf(e, 2001, 4002, 4004, 4010)) {
      code = ErrorCode.ERR_JOB_RUNTIME_EXCEPTION;
    }
    return new YRException(code, e.getModuleCode(), e.getErrorMessage(), e);
  }

  private static boolean isOneOf(YRException e, Integer... codes) {
    return Arrays.asList(codes).contains(e.getErrorCode().getValue());
  }

  /** A job's last known state. Once that is final, its instance has been ended. */
  private static final class Job {
    private final InstanceHandler executor;
    private YRJobInfo info;

    Job(InstanceHandler executor) throws YRException {
      this.executor = executor;
      query(Constants.NO_TIMEOUT);
    }

    synchronized YRJobInfo refresh() throws YRException {
      try {
        if (!info.ifFinalized()) {
          query(ANSWER_TIMEOUT_SEC);
        }
      } catch (YRException e) {
        if (isOneOf(e, 3002, 4005, 9000)) { // no response, so the job's state is unknown
          throw e;
        }
        info = info.ifFinalized() ? info : info.ended(YRJobStatus.FAILED, e.getErrorMessage());
      }
      return new YRJobInfo(info);
    }

    synchronized void stop() throws YRException {
      if (!refresh().ifFinalized()) {
        executor.terminate(true);
        info = info.ended(YRJobStatus.STOPPED, "");
      }
    }

    private void query(int timeoutSec) throws YRException {
      info =
          (YRJobInfo) YR.get(executor.function(JobExecutor::getJobInfo).invoke(true), timeoutSec);
      if (info.ifFinalized()) {
        executor.terminate();
      }
    }
  }
}
