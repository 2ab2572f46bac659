package org.yuanrong.runtime;

import java.io.IOException;
import java.lang.reflect.Constructor;
import java.lang.reflect.Field;
import java.lang.reflect.Modifier;
import java.util.ArrayList;
import java.util.List;
import java.util.Objects;
import java.util.regex.Matcher;
import java.util.regex.Pattern;
import lombok.Getter;
import org.yuanrong.errorcode.ErrorCode;
import org.yuanrong.exception.YRException;
import org.yuanrong.runtime.config.RuntimeContext;
import org.yuanrong.serialization.JavaClassesRule;
import org.yuanrong.serialization.SerializedThrowable;

/**
 * Stands for a throwable of a worker whose class the caller lacks or cannot make.
 *
 * <p>Throwables travel as a printed stack trace, which every language can show and Java reads back.
 * If that would lose something and the caller is Java, a last line has the serialized throwable.
 */
public final class RemoteThrowable extends Exception {
  private static final long serialVersionUID = 1L;

  private static final String WORKER = "\n\nin the Java worker ";
  private static final String CAUSE = "\nCaused by: ";
  private static final String FRAME = "\n\tat ";

  /** Starts a continuation line of a message, so that the line matches no prefix above. */
  private static final String MORE = "\n\t| ";

  private static final String SERIALIZED = "\n\tserialized: ";
  private static final String NOT_SERIALIZED = "\n\tnot serialized: ";

  private static final int MAX_CAUSES = 10;
  private static final int MAX_FRAMES = 64;
  private static final int MAX_MESSAGE = 8192;

  /** The name of the class that was thrown. */
  @Getter private final String className;

  private RemoteThrowable(String className, String message, Throwable cause) {
    super(message, cause);
    this.className = className;
  }

  @Override
  public String toString() {
    return getMessage() == null ? className : className + ": " + getMessage();
  }

  /**
   * For the SDK: formats an exception of user code. For a failed nested call, formats its cause.
   */
  public static String format(Throwable thrown) {
    return format(thrown, false);
  }

  /** For the SDK: the same, and for a Java caller also with the throwable's fields. */
  public static String format(Throwable thrown, boolean forJava) {
    Throwable first = thrown;
    List<StackTraceElement> frames = userFrames(thrown);
    if (thrown instanceof YRException
        && thrown.getCause() != null
        && ((YRException) thrown).getErrorCode() == ErrorCode.ERR_USER_FUNCTION_EXCEPTION) {
      first = thrown.getCause();
      frames.addAll(0, userFrames(first));
    }
    StringBuilder text =
        new StringBuilder("throwable: ")
            .append(cut(first.toString()))
            .append(WORKER)
            .append(RuntimeContext.runtimeId)
            .append(":\n");
    append(text, first, frames);
    Throwable cause = first.getCause();
    for (int i = 0; cause != null && i < MAX_CAUSES; i++, cause = cause.getCause()) {
      append(text.append(CAUSE), cause, userFrames(cause));
    }
    if (forJava && !textIsEnough(first, 0)) {
      try {
        text.append(SERIALIZED + SerializedThrowable.write(first));
      } catch (IOException e) {
        text.append(NOT_SERIALIZED + e.getMessage());
      }
    }
    return text.toString();
  }

  /** Returns a text without its serialized throwable. */
  static String readable(String text) {
    Matcher serialized = findSerialized(text);
    return serialized == null
        ? text
        : text.substring(0, serialized.start()) + text.substring(serialized.end());
  }

  /** Makes the throwable that a text describes; a plain exception if it describes none. */
  static Throwable parse(String text) {
    int worker = text.lastIndexOf(WORKER);
    if (worker < 0) {
      return new Exception(text);
    }
    String trace = text.substring(text.indexOf('\n', worker + WORKER.length()) + 1);
    String[] chain = trace.split(SERIALIZED + "|" + NOT_SERIALIZED, 2)[0].split(CAUSE);
    Matcher serialized = findSerialized(text);
    Throwable thrown = serialized == null ? null : SerializedThrowable.read(serialized.group(1));
    if (thrown != null) {
      Throwable link = thrown;
      for (int i = 0; i < chain.length && link != null; i++, link = link.getCause()) {
        link.setStackTrace(parseFrames(chain[i].split(FRAME))); // without the SDK's frames
      }
      return thrown;
    }
    for (int i = chain.length - 1; i >= 0; i--) {
      String[] lines = chain[i].split(FRAME);
      String[] head = lines[0].replace(MORE, "\n").split(": ", 2);
      thrown = fromText(head[0], head.length > 1 ? head[1] : null, thrown);
      thrown.setStackTrace(parseFrames(lines));
    }
    return thrown;
  }

  private static Matcher findSerialized(String text) {
    int worker = text.lastIndexOf(WORKER);
    if (worker < 0) {
      return null;
    }
    Matcher matcher = Pattern.compile(SERIALIZED + "([A-Za-z0-9+/=]+)").matcher(text);
    return matcher.find(worker) ? matcher : null;
  }

  /** Returns whether the caller can make an equal throwable from the stack trace alone. */
  private static boolean textIsEnough(Throwable thrown, int depth) {
    if (thrown == null) {
      return true;
    }
    Class<?> type = thrown.getClass();
    boolean simple =
        type.getName().startsWith("java.")
            && !hasFields(type)
            && thrown.getSuppressed().length == 0;
    if (!simple || depth > MAX_CAUSES) {
      return false;
    }
    String message = thrown.getMessage();
    Throwable made =
        rebuild(type.getName(), message == null ? null : cut(message), thrown.getCause());
    return made.getClass() == type
        && Objects.equals(made.getMessage(), message)
        && textIsEnough(thrown.getCause(), depth + 1);
  }

  private static boolean hasFields(Class<?> type) {
    for (Class<?> c = type; c != Throwable.class; c = c.getSuperclass()) {
      for (Field field : c.getDeclaredFields()) {
        if ((field.getModifiers() & (Modifier.STATIC | Modifier.TRANSIENT)) == 0) {
          return true;
        }
      }
    }
    return false;
  }

  /** Makes a throwable of the named class, unless its message or its fields would be wrong. */
  private static Throwable fromText(String className, String message, Throwable cause) {
    Throwable made = rebuild(className, message, cause);
    boolean sameMessage = Objects.equals(made.getMessage(), message);
    if (made instanceof RemoteThrowable || sameMessage && !hasFields(made.getClass())) {
      return made;
    }
    if (!sameMessage || JavaClassesRule.applies()) {
      return new RemoteThrowable(className, message, cause);
    }
    JavaClassesRule.notice("a " + className + " was made from its message, without its fields");
    return made;
  }

  private static void append(StringBuilder text, Throwable thrown, List<StackTraceElement> frames) {
    text.append(
        thrown instanceof RemoteThrowable
            ? ((RemoteThrowable) thrown).className
            : thrown.getClass().getName());
    if (thrown.getMessage() != null) {
      text.append(": ").append(cut(thrown.getMessage()).replace("\n", MORE));
    }
    for (StackTraceElement frame : frames) { // without loader and module
      text.append(FRAME)
          .append(
              new StackTraceElement(
                  frame.getClassName(),
                  frame.getMethodName(),
                  frame.getFileName(),
                  frame.getLineNumber()));
    }
  }

  private static String cut(String message) {
    return message.substring(0, Math.min(message.length(), MAX_MESSAGE)).replace('\0', ' ');
  }

  private static List<StackTraceElement> userFrames(Throwable thrown) {
    Pattern ours =
        Pattern.compile(
            "(org\\.yuanrong\\.(api|call|jni|runtime|serialization)|(sun|jdk\\.internal|java\\.lang)\\.reflect)\\.");
    List<StackTraceElement> frames = new ArrayList<>();
    for (StackTraceElement frame : thrown.getStackTrace()) {
      if (frames.size() < MAX_FRAMES && !ours.matcher(frame.getClassName()).lookingAt()) {
        frames.add(frame);
      }
    }
    return frames;
  }

  private static StackTraceElement[] parseFrames(String[] lines) {
    Pattern pattern = Pattern.compile("([^(]+)\\.([^.(]+)\\(([^:)]*)(?::(\\d{1,9}))?\\)");
    List<StackTraceElement> frames = new ArrayList<>();
    for (int i = 1; i < lines.length; i++) {
      Matcher m = pattern.matcher(lines[i]);
      if (m.lookingAt()) {
        frames.add(
            new StackTraceElement(
                m.group(1),
                m.group(2),
                m.group(3),
                m.group(4) == null ? -1 : Integer.parseInt(m.group(4))));
      }
    }
    return frames.toArray(new StackTraceElement[0]);
  }

  private static Throwable rebuild(String className, String message, Throwable cause) {
    try {
      // Not initialized before it is known to be a throwable.
      Class<? extends Throwable> type =
          Class.forName(className, false, Thread.currentThread().getContextClassLoader())
              .asSubclass(Throwable.class);
      try {
        return type.getConstructor(String.class, Throwable.class).newInstance(message, cause);
      } catch (NoSuchMethodException | IllegalAccessException e) {
        Constructor<? extends Throwable> constructor = type.getDeclaredConstructor(String.class);
        constructor.setAccessible(true);
        Throwable made = constructor.newInstance(message);
        return cause == null ? made : made.initCause(cause);
      }
    } catch (ReflectiveOperationException | RuntimeException | LinkageError e) {
      return new RemoteThrowable(className, message, cause);
    }
  }
}
