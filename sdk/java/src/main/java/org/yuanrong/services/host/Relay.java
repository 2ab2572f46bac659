package org.yuanrong.services.host;

import java.util.Map;
import java.util.Objects;
import java.util.concurrent.Future;
import org.yuanrong.exception.YRException;
import org.yuanrong.function.CreateOptions;
import org.yuanrong.jni.Http;
import org.yuanrong.runtime.Errors;
import org.yuanrong.runtime.Session;
import org.yuanrong.services.runtime.Context;
import org.yuanrong.services.runtime.utils.Json;

/**
 * A handler's call of another function: an HTTP request to its own node, made in another thread.
 * Not for programs.
 */
public final class Relay {
  private Relay() {}

  /** Returns the result as JSON. Without a context, it uses the instance's context. */
  public static Future<String> call(
      Context given, String name, String version, CreateOptions options, String payload)
      throws YRException {
    if (given == null && System.getenv("RUNTIME_PACKAGE") == null) {
      throw Errors.invalid(
          "calling "
              + name
              + " needs a Context, or a function service whose handler makes the call");
    }
    Context context = given == null ? new Contexts().of("", "") : given;
    String path =
        String.format(
            "/serverless/v1/functions/sn:cn:yrk:%s:function:0@%s@%s:%s/invocations",
            context.getProjectID(), context.getPackage(), name, version);
    Map<String, String> alias = options.getAliasParams();
    String headers =
        line("X-Trace-Id", context.getTraceID())
            + line(
                "Traceparent",
                Contexts.headers(Objects.toString(context.getInvokeProperty(), ""))
                    .get("Traceparent"))
            + line("X-Instance-Cpu", options.getCpu() == 0 ? null : options.getCpu())
            + line("X-Instance-Memory", options.getMemory() == 0 ? null : options.getMemory())
            + line(
                "X-Invoke-Alias",
                alias == null || alias.isEmpty() ? null : Json.GSON.toJson(alias));
    Session session = Session.current();
    return Host.THREADS.submit(() -> Http.post(session.handle(), path, headers, payload));
  }

  private static String line(String name, Object value) {
    return value == null
        ? ""
        : name + ": " + value.toString().replaceAll("\\p{Cntrl}", " ") + "\r\n";
  }
}
