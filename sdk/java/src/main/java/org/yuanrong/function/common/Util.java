package org.yuanrong.function.common;

import com.google.gson.JsonParseException;
import com.google.gson.JsonParser;
import java.util.regex.Pattern;
import org.yuanrong.errorcode.ErrorInfo;
import org.yuanrong.function.runtime.exception.InvokeException;

/**
 * Checks of a call of a function service. A bad argument is error 4040, with a text that programs
 * compare.
 */
public class Util {
  private static final String NO_OBJECT = "invalid payload, invalid json string";
  private static final Pattern NAME = Pattern.compile("[a-zA-Z]([\\w-]{0,58}[a-zA-Z0-9])?");
  private static final Pattern VERSION =
      Pattern.compile("!?[a-zA-Z0-9]([\\w.-]{0,30}[a-zA-Z0-9])?");

  /** Returns the name, and the version or {@code !alias}. */
  public static String[] checkFuncName(String name) {
    require(name != null && !name.isEmpty(), "invalid funcName, expect not null");
    String[] parts = name.split(":", 2);
    String version = parts.length > 1 ? parts[1] : "latest";
    require(
        NAME.matcher(parts[0]).matches() && VERSION.matcher(version).matches(),
        "invalid funcName, not match regular expression");
    return new String[] {parts[0], version};
  }

  public static void checkPayload(String payload) {
    require(payload != null && !payload.trim().isEmpty(), "invalid payload, expect not null");
    try {
      require(JsonParser.parseString(payload).isJsonObject(), NO_OBJECT);
    } catch (JsonParseException e) {
      throw RspErrorCode.INVALID_PARAMETER.error(NO_OBJECT);
    }
  }

  public static void checkDynamicResource(int cpu, int memory) {
    require(cpu >= 0 && memory >= 0, "cpu and memory must not be negative");
  }

  /** Throws unless the error means success. */
  public static void checkErrorAndThrow(ErrorInfo error, String operation) throws InvokeException {
    if (error != null && error.getErrorCode().getValue() != 0) {
      throw new InvokeException(
          error.getErrorCode().getValue(), operation + ": " + error.getErrorMessage());
    }
  }

  private static void require(boolean holds, String message) {
    if (!holds) {
      throw RspErrorCode.INVALID_PARAMETER.error(message);
    }
  }
}
