package org.yuanrong.jobexecutor;

/** The state of a job. All but the first are final. */
public enum YRJobStatus {
  RUNNING,
  SUCCEEDED,
  STOPPED,
  FAILED
}
