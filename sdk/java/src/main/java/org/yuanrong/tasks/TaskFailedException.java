package org.yuanrong.tasks;

import lombok.Getter;
import org.yuanrong.errorcode.ErrorCode;
import org.yuanrong.errorcode.ModuleCode;
import org.yuanrong.exception.YRException;

/** A task has ended without success. The code is 2002. */
@Getter
public final class TaskFailedException extends YRException {
  private static final long serialVersionUID = 1L;

  private final String taskId;

  /** {@code FAILED}, {@code CANCELLED} or {@code TIMED_OUT}. */
  private final TaskState state;

  /** What the last attempt raised; may be empty. */
  private final String reason;

  TaskFailedException(String taskId, TaskState state, String reason) {
    super(
        ErrorCode.ERR_USER_FUNCTION_EXCEPTION,
        ModuleCode.RUNTIME_INVOKE,
        "task " + taskId + " has ended (" + state + "): " + reason,
        null);
    this.taskId = taskId;
    this.state = state;
    this.reason = reason;
  }
}
