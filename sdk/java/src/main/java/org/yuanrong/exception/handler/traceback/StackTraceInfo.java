package org.yuanrong.exception.handler.traceback;

import java.io.Serializable;
import java.util.ArrayList;
import java.util.List;
import lombok.AllArgsConstructor;
import lombok.Data;
import lombok.NoArgsConstructor;

/** One exception of another process: the name of its class, its message and its frames. */
@Data
@NoArgsConstructor
@AllArgsConstructor
public class StackTraceInfo implements Serializable {
  private static final long serialVersionUID = 1L;

  private String type;
  private String message;
  private List<StackTraceElement> stackTraceElements = new ArrayList<>();
  private String language;

  public StackTraceInfo(String type, String message) {
    this(type, message, new ArrayList<>());
  }

  public StackTraceInfo(String type, String message, List<StackTraceElement> frames) {
    this(type, message, frames, "java");
  }
}
