package org.yuanrong.function;

import com.google.gson.JsonParseException;
import java.util.concurrent.ExecutionException;
import java.util.concurrent.Future;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.TimeoutException;
import org.yuanrong.exception.YRException;
import org.yuanrong.function.common.RspErrorCode;
import org.yuanrong.function.runtime.exception.InvokeException;
import org.yuanrong.runtime.util.Constants;
import org.yuanrong.services.runtime.utils.Json;

/** The result of {@link Function#invoke}, which may still be to come. */
public class ObjectRef<T> {
  private final String function;
  private volatile Future<String> json;

  ObjectRef(String function, Future<String> json) {
    this.function = function;
    this.json = json;
  }

  /** Waits without a limit; see {@link #get(int)}. */
  public T get() {
    return get(Constants.NO_TIMEOUT);
  }

  /** Returns a string, number, boolean, list, map or null. */
  public T get(int timeoutSec) {
    return get(Object.class, timeoutSec);
  }

  /** Waits without a limit; see {@link #get(Class, int)}. */
  public T get(Class<?> type) {
    return get(type, Constants.NO_TIMEOUT);
  }

  /**
   * Waits for the result and reads it with Gson. If the type is {@code String}, any other result is
   * returned as JSON text.
   *
   * @param timeoutSec -1 for no limit
   * @throws InvokeException with the code of the failure; 133 after the timeout
   */
  @SuppressWarnings("unchecked")
  public T get(Class<?> type, int timeoutSec) {
    String text = await(timeoutSec);
    try {
      if (type == String.class) {
        return (T) Json.unquoted(text);
      }
      return (T) Json.GSON.fromJson(type == Object.class ? text : Json.unquoted(text), type);
    } catch (JsonParseException e) {
      throw RspErrorCode.INVALID_PARAMETER.error(
          "the result of " + function + " is no " + type.getName() + ": " + e.getMessage());
    }
  }

  /** Releases the result. The call continues. */
  public void release() {
    json = null;
  }

  private String await(int timeoutSec) {
    Future<String> result = json;
    if (timeoutSec < Constants.NO_TIMEOUT) {
      throw RspErrorCode.INVALID_PARAMETER.error(
          "the timeout must be -1 or more, not " + timeoutSec);
    }
    if (result == null) {
      throw RspErrorCode.INVALID_PARAMETER.error("the result of " + function + " was released");
    }
    try {
      return timeoutSec < 0 ? result.get() : result.get(timeoutSec, TimeUnit.SECONDS);
    } catch (TimeoutException e) {
      throw RspErrorCode.GET_TIMEOUT_ERROR.error(
          function + " has not answered within " + timeoutSec + " s");
    } catch (ExecutionException e) {
      throw failure(e.getCause());
    } catch (InterruptedException e) {
      Thread.currentThread().interrupt();
      throw failure(e);
    }
  }

  static InvokeException failure(Throwable cause) {
    if (cause instanceof YRException) {
      YRException known = (YRException) cause;
      return new InvokeException(known.getErrorCode().getValue(), known.getErrorMessage(), cause);
    }
    return new InvokeException(RspErrorCode.INTERNAL_ERROR.getErrorCode(), cause.toString(), cause);
  }
}
