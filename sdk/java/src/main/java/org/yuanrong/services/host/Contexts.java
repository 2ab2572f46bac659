package org.yuanrong.services.host;

import com.google.gson.reflect.TypeToken;
import java.util.HashMap;
import java.util.Map;
import java.util.Objects;
import org.yuanrong.services.runtime.action.ContextImpl;
import org.yuanrong.services.runtime.action.ContextInvokeParams;
import org.yuanrong.services.runtime.action.ExtendedMetaData;
import org.yuanrong.services.runtime.action.FunctionMetaData;
import org.yuanrong.services.runtime.utils.Json;
import org.yuanrong.services.session.ManagedSessionObj;

/**
 * Makes contexts from the environment that workloads/services gives an instance, and from the
 * headers of a request.
 */
final class Contexts {
  private final ContextImpl instance = new ContextImpl();

  Contexts() {
    FunctionMetaData function = instance.getFuncMetaData();
    function.setTenantId(variable("RUNTIME_PROJECT_ID"));
    function.setService(variable("RUNTIME_PACKAGE"));
    function.setFuncName(variable("RUNTIME_FUNC_NAME"));
    function.setVersion(variable("RUNTIME_FUNC_VERSION"));
    function.setHandler(variable("RUNTIME_HANDLER"));
    function.setTimeout(number("RUNTIME_TIMEOUT"));
    function.setUserData(
        Json.GSON.fromJson(
            variable("RUNTIME_USERDATA"), new TypeToken<Map<String, String>>() {}.getType()));
    instance.getResourceMetaData().setCpu(number("RUNTIME_CPU"));
    instance.getResourceMetaData().setMemory(number("RUNTIME_MEMORY"));
    ExtendedMetaData hooks = instance.getExtendedMetaData();
    hooks.getInitializer().setInitializerHandler(variable("RUNTIME_INITIALIZER_HANDLER"));
    hooks.getInitializer().setInitializerTimeout(number("RUNTIME_INITIALIZER_TIMEOUT"));
    hooks.getPreStop().setPreStopHandler(variable("PRE_STOP_HANDLER"));
    hooks.getPreStop().setPreStopTimeout(number("PRE_STOP_TIMEOUT"));
    instance.setInstanceID(variable("INSTANCE_ID"));
    instance.setInstanceLabel(variable("RUNTIME_INSTANCE_LABEL"));
  }

  static String variable(String name) {
    return Objects.toString(System.getenv(name), "");
  }

  private static int number(String name) {
    return Integer.parseInt(variable(name));
  }

  /** Reads lines {@code Name:value}; the last one with a name counts. */
  static Map<String, String> headers(String lines) {
    Map<String, String> headers = new HashMap<>();
    for (String line : lines.split("\n")) {
      int colon = line.indexOf(':');
      if (colon > 0) {
        headers.put(line.substring(0, colon), line.substring(colon + 1));
      }
    }
    return headers;
  }

  ContextImpl of(String trace, String lines) {
    Map<String, String> headers = headers(lines);
    ContextImpl context = new ContextImpl(instance);
    context.setTraceID(trace);
    context.setInvokeProperty(lines);
    if (headers.containsKey("X-Instance-Session")) {
      context.setSessionId(ManagedSessionObj.fromJson(headers.get("X-Instance-Session")).getID());
    }
    ContextInvokeParams request = context.getContextInvokeParams();
    request.setInvokeID(headers.getOrDefault("X-Request-Id", ""));
    request.setAlias(headers.getOrDefault("X-Function-Alias", ""));
    request.setAccessKey(headers.getOrDefault("X-Access-Key", ""));
    request.setSecretKey(headers.getOrDefault("X-Secret-Key", ""));
    request.setSecurityAccessKey(headers.getOrDefault("X-Security-Access-Key", ""));
    request.setSecuritySecretKey(headers.getOrDefault("X-Security-Secret-Key", ""));
    request.setToken(headers.getOrDefault("X-Auth-Token", ""));
    request.setSecurityToken(headers.getOrDefault("X-Security-Token", ""));
    return context;
  }
}
