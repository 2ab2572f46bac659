package org.yuanrong.function;

import lombok.Getter;
import org.yuanrong.exception.YRException;
import org.yuanrong.function.common.Util;
import org.yuanrong.services.host.Relay;
import org.yuanrong.services.runtime.Context;
import org.yuanrong.services.runtime.ContextHolder;

/**
 * Another function of the same service, in whatever language.
 *
 * <pre>{@code
 * ObjectRef<String> answer = new Function(context, "resize:v1").invoke("{\"width\": 100}");
 * return answer.get(String.class, 30);
 * }</pre>
 */
public class Function {
  @Getter private final Context context;
  private final String name;
  private CreateOptions options = new CreateOptions();

  /** Names the function that is running. */
  public Function(Context context) {
    this(context, context.getFunctionName() + ":" + context.getVersion());
  }

  /** Uses the context of the request that this thread handles. */
  public Function(String name) {
    this(ContextHolder.getContext(), name);
  }

  /** Takes {@code name}, {@code name:version} or {@code name:!alias}. */
  public Function(Context context, String name) {
    this.context = context;
    this.name = name;
  }

  /** Sets the options of later calls. Throws 4040 for negative resources. */
  public Function options(CreateOptions options) {
    Util.checkDynamicResource(options.getCpu(), options.getMemory());
    this.options = options;
    return this;
  }

  /** Returns at once. Throws 4040 if the name is malformed or the payload is no JSON object. */
  public <T> ObjectRef<T> invoke(String payload) {
    String[] target = Util.checkFuncName(name);
    Util.checkPayload(payload);
    try {
      return new ObjectRef<>(name, Relay.call(context, target[0], target[1], options, payload));
    } catch (YRException e) {
      throw ObjectRef.failure(e);
    }
  }

  /** Returns null: the cluster chooses an instance for each call. */
  public String getInstanceID() {
    return null;
  }

  /** Returns null: instances end when they are idle. */
  public <T> ObjectRef<T> terminate() {
    return null;
  }

  /** Does nothing: services have no managed state. */
  public void saveState() {}
}
