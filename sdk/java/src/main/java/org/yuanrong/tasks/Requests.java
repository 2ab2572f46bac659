package org.yuanrong.tasks;

import com.fasterxml.jackson.databind.JsonNode;
import com.fasterxml.jackson.databind.node.JsonNodeFactory;
import com.fasterxml.jackson.databind.node.ObjectNode;
import java.nio.charset.StandardCharsets;
import java.util.UUID;
import org.yuanrong.exception.YRException;
import org.yuanrong.runtime.JsonApi;
import org.yuanrong.serialization.JsonValues;

/** Requests below /yr/v1/tasks. A null body makes a GET. */
final class Requests {
  /** Bounds one try, so that a paused master does not hold a request forever. */
  static final long RESPONSE_TIMEOUT_MS = 45_000;

  private static final int MASTER_TIMED_OUT = 9010;
  private static final int NOT_FOUND = 4299;

  private final JsonApi api;

  Requests() throws YRException {
    api = new JsonApi();
  }

  /** Returns a body with a new ID, by which the master recognizes a repetition. */
  static ObjectNode body() {
    return JsonNodeFactory.instance.objectNode().put("request", UUID.randomUUID().toString());
  }

  static byte[] bytesOf(Object value) throws YRException {
    return JsonValues.write(value).getBytes(StandardCharsets.UTF_8);
  }

  JsonNode repeated(String path, ObjectNode body) throws YRException {
    return JsonApi.repeat(this::isRepeatable, () -> once(path, body, RESPONSE_TIMEOUT_MS));
  }

  JsonNode once(String path, ObjectNode body, long timeoutMs) throws YRException {
    try {
      String text = body == null ? null : JsonValues.write(body);
      return JsonValues.read(api.send("/yr/v1/tasks" + path, text, timeoutMs), JsonNode.class);
    } catch (YRException e) {
      if (body != null) {
        body.put("again", true);
      }
      throw e.getErrorCode().getValue() == NOT_FOUND ? new TaskNotFoundException(e) : e;
    }
  }

  boolean isRepeatable(YRException e) {
    int code = e.getErrorCode().getValue();
    return api.isOutage(e) || code == JsonApi.TIMEOUT || code == MASTER_TIMED_OUT;
  }
}
