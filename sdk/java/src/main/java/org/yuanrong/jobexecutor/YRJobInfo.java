package org.yuanrong.jobexecutor;

import java.time.Instant;
import lombok.AccessLevel;
import lombok.Getter;
import lombok.NoArgsConstructor;
import lombok.Setter;

/** The state of a job. Times are in ISO 8601. */
@Getter
@Setter(AccessLevel.PACKAGE)
@NoArgsConstructor
public class YRJobInfo {
  private String jobName;
  private String userJobID;
  private String jobStartTime;
  private String jobEndTime;
  private RuntimeEnv runtimeEnv;
  private YRJobStatus status;

  /** Of a failed job: its exit status and the end of its standard error. */
  private String errorMessage;

  public YRJobInfo(YRJobInfo other) {
    merge(other);
  }

  /** Tells whether the job has ended. */
  public boolean ifFinalized() {
    return status != null && status != YRJobStatus.RUNNING;
  }

  /** Takes the fields of the other that are not null. */
  public void update(YRJobInfo other) {
    merge(other);
  }

  /** Returns a copy that says that the job has ended now. */
  public YRJobInfo ended(YRJobStatus how, String error) {
    YRJobInfo copy = new YRJobInfo(this);
    copy.status = how;
    copy.errorMessage = error;
    copy.jobEndTime = Instant.now().toString();
    return copy;
  }

  private void merge(YRJobInfo other) {
    jobName = either(other.jobName, jobName);
    userJobID = either(other.userJobID, userJobID);
    jobStartTime = either(other.jobStartTime, jobStartTime);
    jobEndTime = either(other.jobEndTime, jobEndTime);
    runtimeEnv = other.runtimeEnv == null ? runtimeEnv : new RuntimeEnv(other.runtimeEnv);
    status = either(other.status, status);
    errorMessage = either(other.errorMessage, errorMessage);
  }

  private static <T> T either(T first, T second) {
    return first == null ? second : first;
  }
}
