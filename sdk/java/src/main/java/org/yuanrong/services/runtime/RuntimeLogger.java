package org.yuanrong.services.runtime;

/** Writes lines to the instance's log. */
public interface RuntimeLogger {
  /** The same as {@link #info}. */
  void log(String message);

  /** The same as {@link #info}. */
  default void Log(String message) {
    log(message);
  }

  void debug(String message);

  void info(String message);

  void warn(String message);

  void error(String message);

  /** Sets DEBUG, INFO (the default), WARN or ERROR; anything else is ignored. */
  void setLevel(String level);
}
