package org.yuanrong.tasks;

import com.fasterxml.jackson.databind.JsonNode;
import java.util.Locale;

/** Where a task stands. The last four states are final. */
public enum TaskState {
  WAITING,
  RUNNING,
  SUCCEEDED,
  FAILED,
  CANCELLED,
  TIMED_OUT;

  static TaskState of(JsonNode task) {
    return valueOf(task.path("state").asText().toUpperCase(Locale.ROOT));
  }
}
