package org.yuanrong.tasks;

import com.fasterxml.jackson.core.type.TypeReference;
import com.fasterxml.jackson.databind.JsonNode;
import com.fasterxml.jackson.databind.node.ObjectNode;
import java.lang.reflect.Type;
import java.nio.charset.StandardCharsets;
import java.time.Duration;
import java.util.Base64;
import java.util.Objects;
import lombok.AccessLevel;
import lombok.Getter;
import lombok.RequiredArgsConstructor;
import org.yuanrong.errorcode.ErrorCode;
import org.yuanrong.exception.YRException;
import org.yuanrong.runtime.Errors;
import org.yuanrong.runtime.JsonApi;
import org.yuanrong.serialization.JsonValues;

/** A task that has been started. It continues when this program stops waiting, or ends. */
@RequiredArgsConstructor(access = AccessLevel.PACKAGE)
public final class Run<R> {
  /** The longest wait that a master accepts. */
  private static final double POLL_SECONDS = 10;

  /** How much longer than its wait a poll may take, as with a large result. */
  private static final double POLL_MARGIN_SECONDS = 10;

  private static final int ENDED = 4206;
  private static final byte PICKLE_START = (byte) 0x80;

  @Getter private final String id;
  private final Type result;

  /** Returns the task with an ID, which any program may have started. */
  public static <R> Run<R> attach(String id, Class<R> result) {
    return new Run<>(id, result);
  }

  /** The same for a result with type arguments. */
  public static <R> Run<R> attach(String id, TypeReference<R> result) {
    return new Run<>(id, result.getType());
  }

  /**
   * Waits until the task has ended, or the thread is interrupted (9008).
   *
   * @throws TaskFailedException unless the task has succeeded
   */
  public R result() throws YRException {
    return result(Duration.ofSeconds(Long.MAX_VALUE));
  }

  /** The same, but throws 4005 after a timeout. */
  public R result(Duration timeout) throws YRException {
    double deadline = now() + timeout.getSeconds() + timeout.getNano() / 1e9;
    Requests requests = new Requests();
    do {
      JsonNode ended =
          JsonApi.repeat(
              e -> requests.isRepeatable(e) && now() < deadline, () -> poll(requests, deadline));
      if (ended.size() > 0) {
        return resultOf(ended.get(0));
      }
    } while (now() < deadline);
    throw Errors.of(
        ErrorCode.ERR_GET_OPERATION_FAILED,
        "task "
            + id
            + " has not ended within "
            + timeout
            + "; `yr why "
            + id
            + "` says what it waits for");
  }

  /** Returns the present state. */
  public TaskState state() throws YRException {
    return TaskState.of(new Requests().repeated(path(), null).path("invocation"));
  }

  /** Stores an event for {@code yr.tasks.wait_for}. Throws 4206 if the task has ended. */
  public void send(String event, Object value) throws YRException {
    sendOnce(event, "", value);
  }

  /** The same, but does nothing if an event with this name and key was sent before. */
  public void sendOnce(String event, String key, Object value) throws YRException {
    ObjectNode body = Requests.body().put("name", event).put("key", key);
    new Requests().repeated(path() + "/events", body.put("value", Requests.bytesOf(value)));
  }

  /** Asks the task to stop and to undo its steps, unless it has ended or is already canceled. */
  public void cancel() throws YRException {
    Requests requests = new Requests();
    try {
      JsonApi.repeat(requests::isRepeatable, () -> cancelOnce(requests));
    } catch (YRException e) {
      if (e.getErrorCode().getValue() != ENDED) {
        throw e;
      }
    }
  }

  /** A second request would abandon the undo calls, so each try looks first. */
  private JsonNode cancelOnce(Requests requests) throws YRException {
    JsonNode view = requests.once(path(), null, Requests.RESPONSE_TIMEOUT_MS);
    boolean canceled = view.path("invocation").has("cancelled");
    return canceled
        ? view
        : requests.once(path() + "/cancel", Requests.body(), Requests.RESPONSE_TIMEOUT_MS);
  }

  private JsonNode poll(Requests requests, double deadline) throws YRException {
    double seconds = Math.max(0, Math.min(deadline - now(), POLL_SECONDS));
    ObjectNode body = Requests.body().put("seconds", seconds);
    body.putArray("ids").add(id);
    return requests.once("/wait", body, Math.round(1000 * (seconds + POLL_MARGIN_SECONDS)));
  }

  private R resultOf(JsonNode ended) throws YRException {
    if (TaskState.of(ended) != TaskState.SUCCEEDED) {
      throw new TaskFailedException(id, TaskState.of(ended), ended.path("error").asText());
    }
    byte[] output =
        Base64.getDecoder().decode(Objects.toString(ended.path("output").textValue(), ""));
    if (output.length > 0 && output[0] == PICKLE_START) {
      throw Errors.of(
          ErrorCode.ERR_DESERIALIZATION_FAILED,
          "Python has started task " + id + ", so only Python reads its result");
    }
    return JsonValues.read(new String(output, StandardCharsets.UTF_8), result);
  }

  private String path() {
    return "/" + JsonApi.escape(id);
  }

  private static double now() {
    return System.nanoTime() / 1e9;
  }
}
