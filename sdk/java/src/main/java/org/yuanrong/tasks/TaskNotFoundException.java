package org.yuanrong.tasks;

import org.yuanrong.errorcode.ModuleCode;
import org.yuanrong.exception.YRException;

/** There is no such project, function or task. The code is 4299. */
public final class TaskNotFoundException extends YRException {
  private static final long serialVersionUID = 1L;

  TaskNotFoundException(YRException e) {
    super(e.getErrorCode(), ModuleCode.CORE, e.getErrorMessage());
  }
}
