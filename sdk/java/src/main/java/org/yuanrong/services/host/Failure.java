package org.yuanrong.services.host;

import java.io.PrintWriter;
import java.io.StringWriter;
import java.lang.reflect.InvocationTargetException;
import java.util.HashMap;
import java.util.Map;

/** Why a request has no result. Its kinds are those of workloads/services/errors.go. */
final class Failure extends Exception {
  private static final long serialVersionUID = 1;
  private static final int LONGEST = 8 << 10; // characters of a message, and of a stack trace

  private final String kind;

  Failure(String kind, String message) {
    super(message);
    this.kind = kind;
  }

  /** The message is the prefix, then what user code has thrown. */
  Failure(String kind, String prefix, Throwable cause) {
    super(prefix + unwrap(cause), unwrap(cause));
    this.kind = kind;
  }

  /** Returns what the daemon reads. The stack trace goes to the instance's log too. */
  Map<String, String> report() {
    StringWriter stack = new StringWriter();
    if (getCause() != null) {
      getCause().printStackTrace(new PrintWriter(stack));
      System.err.print(stack);
    }
    Map<String, String> report = new HashMap<>();
    report.put("kind", kind);
    report.put("message", cut(getMessage()));
    report.put("traceback", cut(stack.toString()));
    return report;
  }

  private static Throwable unwrap(Throwable e) {
    boolean wrapper =
        e instanceof InvocationTargetException || e instanceof ExceptionInInitializerError;
    return wrapper && e.getCause() != null ? e.getCause() : e;
  }

  private static String cut(String text) {
    return text.substring(0, Math.min(text.length(), LONGEST));
  }
}
