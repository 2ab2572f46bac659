package org.yuanrong.runtime;

import org.yuanrong.errorcode.ErrorCode;
import org.yuanrong.errorcode.ModuleCode;
import org.yuanrong.exception.YRException;

/** Makes the exceptions of the SDK. Not for programs. */
public final class Errors {
  /** How the text begins when a constructor fails. */
  public static final String CREATION = "failed to create instance due to the cause: ";

  private static final int FUNCTION_NOT_FOUND = 1015;
  private static final int CREATE_FAILED = 5; // YR_DETAIL_CREATE_FAILED
  private static final int MAX_DETAIL = 1000;

  private Errors() {}

  /** Returns error 1001. */
  public static YRException invalid(String message) {
    return of(ErrorCode.ERR_PARAM_INVALID, message);
  }

  /** Returns error 4006, for something that local mode cannot do. */
  public static YRException needsCluster(String feature) {
    return of(
        ErrorCode.ERR_INCORRECT_FUNCTION_USAGE,
        "local mode does not support "
            + feature
            + "; without Config.localMode, YR.init starts a temporary node");
  }

  /** Returns an error that the SDK itself has found. */
  public static YRException of(ErrorCode code, String message) {
    return new YRException(code, ModuleCode.RUNTIME, message);
  }

  /** Returns an error of the native core, which calls this. */
  public static YRException of(int code, int detail, String message) {
    if (code == FUNCTION_NOT_FOUND && !message.contains("invalid function")) {
      return of(code, detail, "invalid function: " + message);
    }
    return new YRException(
        ErrorCode.of(code),
        moduleOf(code, detail, message),
        RemoteThrowable.readable(message),
        RemoteThrowable.parse(message));
  }

  /** Returns the error with the name of the operation that failed. */
  public static YRException in(String operation, YRException e) {
    return new YRException(
        e.getErrorCode(),
        e.getModuleCode(),
        operation + ", err " + e.getErrorCode() + ", msg: " + e.getErrorMessage(),
        e.getCause());
  }

  /** Cuts a library's message, which may quote a whole value. */
  public static String shorten(String detail) {
    return detail == null || detail.length() <= MAX_DETAIL
        ? detail
        : detail.substring(0, MAX_DETAIL) + "...";
  }

  private static ModuleCode moduleOf(int code, int detail, String message) {
    if (code == ErrorCode.ERR_USER_FUNCTION_EXCEPTION.getValue()) {
      // Nodes up to 0.1.0 send no detail.
      boolean creation = detail == 0 ? message.startsWith(CREATION) : detail == CREATE_FAILED;
      return creation ? ModuleCode.RUNTIME_CREATE : ModuleCode.RUNTIME_INVOKE;
    }
    if (code / 100 == 42) {
      return ModuleCode.DATASYSTEM;
    }
    return code > 1001 && code < 4000 ? ModuleCode.CORE : ModuleCode.RUNTIME;
  }
}
