package org.yuanrong.serialization;

import java.util.ConcurrentModificationException;
import org.yuanrong.runtime.Errors;

/** Says why a value cannot arrive unchanged. */
final class Refusal extends RuntimeException {
  private static final long serialVersionUID = 1L;

  /** Whether a program without the rule java-classes may read the MessagePack form instead. */
  enum Fallback {
    ALLOWED,
    /** Only as a type that promises no comparator, such as {@code Map}. */
    UNSORTED,
    NONE
  }

  final Fallback fallback;

  Refusal(Fallback fallback, String reason) {
    super(reason, null, false, false);
    this.fallback = fallback;
  }

  Refusal(String reason) {
    this(Fallback.ALLOWED, reason);
  }

  /** Describes a serializer's failure by its root cause, and by the field that Kryo names. */
  static Refusal of(Throwable failure) {
    Throwable root = failure;
    while (root.getCause() != null) {
      root = root.getCause();
    }
    String[] trace = String.valueOf(failure.getMessage()).split("\nSerialization trace:\n", 2);
    String field = trace.length < 2 ? "" : "in the field " + trace[1].split("\n", 2)[0] + ": ";
    if (root instanceof Refusal) {
      return new Refusal(((Refusal) root).fallback, field + root.getMessage());
    }
    if (root instanceof ConcurrentModificationException) {
      return new Refusal(
          Fallback.NONE,
          field
              + "a collection changed while it was written; keep another thread from changing it"
              + " meanwhile, or use one of java.util.concurrent");
    }
    if (root instanceof StackOverflowError || root.toString().contains("StackOverflow")) {
      return new Refusal(
          "it is nested too deeply for this thread's stack; flatten it, or raise -Xss");
    }
    return new Refusal(field + Errors.shorten(root.toString()));
  }
}
