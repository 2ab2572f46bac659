package org.yuanrong.errorcode;

import java.util.ArrayList;
import java.util.List;
import lombok.AllArgsConstructor;
import lombok.Data;
import org.yuanrong.exception.handler.traceback.StackTraceInfo;

/** An error as a value. Without arguments it means success. */
@Data
@AllArgsConstructor
public class ErrorInfo {
  private final ErrorCode errorCode;
  private final ModuleCode moduleCode;
  private final String errorMessage;
  private List<StackTraceInfo> stackTraceInfos;

  public ErrorInfo() {
    this(ErrorCode.ERR_OK, ModuleCode.RUNTIME, "");
  }

  public ErrorInfo(ErrorCode errorCode, ModuleCode moduleCode, String errorMessage) {
    this(errorCode, moduleCode, errorMessage, new ArrayList<>());
  }
}
