package org.yuanrong.actors;

import com.fasterxml.jackson.core.type.TypeReference;
import java.time.Duration;
import lombok.AccessLevel;
import lombok.RequiredArgsConstructor;
import lombok.With;
import org.yuanrong.errorcode.ErrorCode;
import org.yuanrong.exception.YRException;
import org.yuanrong.runtime.Errors;
import org.yuanrong.runtime.JsonApi;
import org.yuanrong.serialization.JsonValues;

/**
 * The address of a virtual actor, whose class is registered in Python. It is immutable.
 *
 * <pre>{@code
 * int cents = Actor.named("Account", "ada").withKey("payment-7").call("deposit", int.class, 500);
 * }</pre>
 *
 * <p>Values are JSON by their fields' names. A call runs at most once. If the cluster is lost
 * meanwhile, it fails with 3002 and may have run. A call with a key is repeated instead, for up to
 * a minute.
 */
@RequiredArgsConstructor(access = AccessLevel.PRIVATE)
public final class Actor {
  private final String className;
  private final String name;

  /** Makes one call take effect once: for 7 days, a repetition gets the first result. */
  @With private final String key;

  /** How long a response may take; 10 minutes by default. After 4005 the call may still run. */
  @With private final Duration timeout;

  /** Returns an actor of a class. The first call creates it. */
  public static Actor named(String className, String name) {
    return new Actor(className, name, "", Duration.ofMinutes(10));
  }

  /**
   * Runs a method with positional arguments. Use {@code Void.class} if it returns {@code None}.
   *
   * @throws ActorException if the method has raised an exception
   */
  public <R> R call(String method, Class<R> result, Object... arguments) throws YRException {
    return JsonValues.read(send(method, arguments), result);
  }

  /** The same for a result with type arguments. */
  public <R> R call(String method, TypeReference<R> result, Object... arguments)
      throws YRException {
    return JsonValues.read(send(method, arguments), result.getType());
  }

  private String send(String method, Object[] arguments) throws YRException {
    String path =
        "/actors"
            + segment(className)
            + segment(name)
            + segment(method)
            + "?key="
            + JsonApi.escape(key);
    String body = JsonValues.write(arguments == null ? new Object[1] : arguments);
    JsonApi api = new JsonApi();
    try {
      return JsonApi.repeat(
          e -> !key.isEmpty() && api.isOutage(e), () -> api.send(path, body, timeout.toMillis()));
    } catch (YRException e) {
      if (api.isOutage(e)) {
        throw Errors.of(
            ErrorCode.of(JsonApi.LOST),
            String.format(
                "%s/%s.%s may have run, so repeat it only if it had a key: %s",
                className, name, method, e.getErrorMessage()));
      }
      throw ErrorCode.ERR_USER_FUNCTION_EXCEPTION.equals(e.getErrorCode())
          ? new ActorException(e)
          : e;
    }
  }

  private static String segment(String name) throws YRException {
    if (name == null || name.isEmpty()) {
      throw Errors.invalid("an actor's class, name and method must not be empty");
    }
    return "/" + JsonApi.escape(name);
  }
}
