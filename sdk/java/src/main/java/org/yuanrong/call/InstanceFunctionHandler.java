package org.yuanrong.call;

import lombok.Getter;
import org.yuanrong.InvokeOptions;
import org.yuanrong.exception.YRException;
import org.yuanrong.function.YRFunc;
import org.yuanrong.function.YRFuncR;
import org.yuanrong.libruntime.generated.Libruntime.ApiType;
import org.yuanrong.runtime.MethodReference;
import org.yuanrong.runtime.client.ObjectRef;

/** Calls a method of an instance. */
@Getter
public class InstanceFunctionHandler<R> extends ResultHandler<R> {
  private final YRFunc func;
  private final String instanceId;
  private final ApiType apiType;
  private final String name;
  private final String ns;

  public InstanceFunctionHandler(YRFuncR<R> func, String instanceId, ApiType apiType) {
    this(func, new InstanceHandler(instanceId, apiType));
  }

  InstanceFunctionHandler(YRFuncR<R> func, InstanceHandler instance) {
    this.func = func;
    instanceId = instance.instanceId;
    apiType = instance.getApiType();
    name = instance.name;
    ns = instance.ns;
  }

  /**
   * Starts the call, and returns a reference to its result. An argument that is a reference arrives
   * as its value.
   */
  public ObjectRef invoke(Object... args) throws YRException {
    return start(options, args);
  }

  /** Takes a copy of the options. */
  public InstanceFunctionHandler<R> options(InvokeOptions options) {
    this.options = new InvokeOptions(options);
    return this;
  }

  public InvokeOptions getOptions() {
    if (options == null) {
      options = new InvokeOptions();
    }
    return options;
  }

  @Override
  ObjectRef start(InvokeOptions options, Object[] args) throws YRException {
    return MethodReference.of(func).callOn(instanceId, func, options, args);
  }
}
