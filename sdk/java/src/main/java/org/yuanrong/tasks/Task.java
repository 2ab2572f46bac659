package org.yuanrong.tasks;

import com.fasterxml.jackson.core.type.TypeReference;
import com.fasterxml.jackson.databind.node.ObjectNode;
import java.lang.reflect.Type;
import java.time.Duration;
import java.util.Collections;
import lombok.AccessLevel;
import lombok.RequiredArgsConstructor;
import lombok.With;
import org.yuanrong.exception.YRException;
import org.yuanrong.runtime.JsonApi;

/**
 * A durable task that is defined and deployed in Python. Objects of this class are immutable.
 *
 * <pre>{@code
 * Run<Receipt> run = Task.find("shop", "order", Receipt.class).withKey("order-7").start(cart);
 * run.send("approved", true);
 * Receipt receipt = run.result();
 * }</pre>
 *
 * <p>Values are JSON by their fields' names. While the cluster is unreachable, a request is
 * repeated for up to a minute, and takes effect once.
 */
@RequiredArgsConstructor(access = AccessLevel.PRIVATE)
public final class Task<R> {
  private final String project;
  private final String name;
  private final Type result;

  /** A further start with this key returns the first task, as long as that is retained. */
  @With private final String key;

  /** The group for the function's limits. */
  @With private final String group;

  /** As in Python's options. */
  @With private final int priority;

  /** The time before the first attempt. */
  @With private final Duration delay;

  /**
   * Names a function. Each start looks up its latest version. An empty project is the tenant's own.
   */
  public static <R> Task<R> find(String project, String name, Class<R> result) {
    return new Task<>(project, name, result, "", "", 0, Duration.ZERO);
  }

  /** The same for a result with type arguments. */
  public static <R> Task<R> find(String project, String name, TypeReference<R> result) {
    return new Task<>(project, name, result.getType(), "", "", 0, Duration.ZERO);
  }

  /**
   * Returns when the task is stored. After a failure it may exist, so start it again only with a
   * key.
   *
   * @throws TaskNotFoundException if the function is not deployed
   */
  public Run<R> start(Object... arguments) throws YRException {
    Object[] input = {arguments == null ? new Object[1] : arguments, Collections.emptyMap()};
    ObjectNode body = Requests.body().put("key", key).put("group", group).put("priority", priority);
    body.put("delay", delay.toMillis() / 1e3).putArray("inputs").add(Requests.bytesOf(input));
    Requests requests = new Requests();
    String lookup =
        "/functions?project=" + JsonApi.escape(project) + "&name=" + JsonApi.escape(name);
    body.set("queue", requests.repeated(lookup, null).get("queue"));
    return new Run<>(requests.repeated("", body).get(0).asText(), result);
  }
}
