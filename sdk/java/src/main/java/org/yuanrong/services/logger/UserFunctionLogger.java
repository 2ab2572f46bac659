package org.yuanrong.services.logger;

import java.time.Instant;
import java.util.Arrays;
import java.util.List;
import org.yuanrong.services.runtime.Context;
import org.yuanrong.services.runtime.ContextHolder;
import org.yuanrong.services.runtime.RuntimeLogger;

/** Writes to standard output, with time, level and the trace of the thread's request. */
public class UserFunctionLogger implements RuntimeLogger {
  private static final List<String> LEVELS = Arrays.asList("DEBUG", "INFO", "WARN", "ERROR");

  private volatile int least = LEVELS.indexOf("INFO");

  @Override
  public void log(String message) {
    info(message);
  }

  @Override
  public void debug(String message) {
    write("DEBUG", message);
  }

  @Override
  public void info(String message) {
    write("INFO", message);
  }

  @Override
  public void warn(String message) {
    write("WARN", message);
  }

  @Override
  public void error(String message) {
    write("ERROR", message);
  }

  @Override
  public void setLevel(String level) {
    if (LEVELS.contains(level)) {
      least = LEVELS.indexOf(level);
    }
  }

  private void write(String level, String message) {
    if (LEVELS.indexOf(level) >= least) {
      Context context = ContextHolder.getContext();
      String trace = context == null ? "" : context.getTraceID();
      System.out.println(Instant.now() + " " + level + " [" + trace + "] " + message);
    }
  }
}
