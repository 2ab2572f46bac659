package org.yuanrong.services.host;

import static java.nio.charset.StandardCharsets.UTF_8;

import java.lang.reflect.Method;
import java.lang.reflect.Type;
import org.yuanrong.services.runtime.Context;
import org.yuanrong.services.runtime.ContextHolder;
import org.yuanrong.services.runtime.action.ContextImpl;
import org.yuanrong.services.runtime.utils.Json;

/** The one object of a function's class, and the methods of it that are registered. */
final class UserCode extends ContextHolder {
  private static final int MAX_RESULT = 10 << 20; // bytes of JSON

  private final Object object;
  private final Method handler;
  private final Type eventType;
  private final Method initializer;
  private final Method preStop;

  /**
   * Each name is {@code a.Class::method} or {@code a.Class.method}. The last two may be empty, or a
   * method alone.
   */
  UserCode(String handlerName, String initializerName, String preStopName) throws Failure {
    String dotted = handlerName.replace("::", ".");
    try {
      Class<?> type =
          Class.forName(
              dotted.substring(0, Math.max(0, dotted.lastIndexOf('.'))),
              true,
              Thread.currentThread().getContextClassLoader());
      handler = find(type, handlerName, 2);
      eventType = handler.getGenericParameterTypes()[0];
      initializer = initializerName.isEmpty() ? null : find(type, initializerName, 1);
      preStop = preStopName.isEmpty() ? null : find(type, preStopName, 1);
      object = type.getConstructor().newInstance();
    } catch (ReflectiveOperationException | LinkageError e) {
      throw new Failure(
          "load", "the handler " + handlerName + " cannot be loaded from the function's jars: ", e);
    }
  }

  void initialize(Context context) throws Failure {
    if (initializer != null) {
      call("initializer", "the initializer failed: ", initializer, context);
    }
  }

  void stop(Context context) throws Failure {
    if (preStop != null) {
      call("exception", "pre_stop failed: ", preStop, context);
    }
  }

  /** Returns the handler's result as JSON. */
  byte[] handle(byte[] body, Context context) throws Failure {
    return encode(call("exception", "", handler, decode(body), context));
  }

  /** The last argument is the context. */
  private Object call(String kind, String prefix, Method method, Object... args) throws Failure {
    THREADLOCAL.set((Context) args[args.length - 1]);
    try {
      return method.invoke(object, args);
    } catch (ReflectiveOperationException | IllegalArgumentException e) {
      throw new Failure(kind, prefix, e);
    } finally {
      THREADLOCAL.remove();
    }
  }

  private Object decode(byte[] body) throws Failure {
    String text = new String(body, UTF_8);
    text = text.equals("null") ? "" : Json.unquoted(text);
    try {
      return eventType == String.class
          ? text
          : Json.GSON.fromJson(text.trim().isEmpty() ? "{}" : text, eventType);
    } catch (RuntimeException | StackOverflowError e) {
      throw new Failure(
          "event", "the body is no JSON for a " + eventType.getTypeName() + ": " + e.getMessage());
    }
  }

  private static byte[] encode(Object result) throws Failure {
    byte[] json;
    try {
      json = Json.GSON.toJson(result).getBytes(UTF_8);
    } catch (RuntimeException | StackOverflowError e) {
      throw new Failure("result", "the handler returned what cannot be written as JSON: " + e);
    }
    if (json.length > MAX_RESULT) {
      throw new Failure(
          "size",
          "the result has "
              + json.length
              + " bytes, at most "
              + MAX_RESULT
              + " are possible; use a stream");
    }
    return json;
  }

  private static Method find(Class<?> type, String qualified, int parameters)
      throws NoSuchMethodException {
    String name = qualified.replaceFirst(".*[.:]", "");
    for (Class<?> owner = type; owner != null; owner = owner.getSuperclass()) {
      for (Method method : owner.getDeclaredMethods()) {
        Class<?>[] types = method.getParameterTypes();
        if (method.getName().equals(name)
            && !method.isBridge()
            && types.length == parameters
            && types[parameters - 1].isAssignableFrom(ContextImpl.class)) {
          method.setAccessible(true);
          return method;
        }
      }
    }
    throw new NoSuchMethodException(
        type.getName() + "." + name + (parameters == 1 ? "(Context)" : "(event, Context)"));
  }
}
