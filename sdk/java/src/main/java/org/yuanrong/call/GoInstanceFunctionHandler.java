package org.yuanrong.call;

import java.util.Collections;
import java.util.List;
import lombok.Getter;
import org.yuanrong.InvokeOptions;
import org.yuanrong.exception.YRException;
import org.yuanrong.function.GoInstanceMethod;
import org.yuanrong.runtime.Callee;
import org.yuanrong.runtime.client.ObjectRef;

/** Calls a method of a Go instance by its name. */
public class GoInstanceFunctionHandler<R> extends ResultHandler<R> {
  @Getter private final GoInstanceMethod<R> goInstanceMethod;
  @Getter private final String instanceId;
  @Getter private final String functionId;
  @Getter private final String className;
  private final Callee callee;

  GoInstanceFunctionHandler(GoInstanceMethod<R> method, Handle instance) {
    goInstanceMethod = method;
    instanceId = instance.instanceId;
    functionId = instance.functionId;
    className = instance.className;
    callee = new Callee("go", className, method.methodName, null, method.returnType);
  }

  /**
   * Starts the call, and returns a reference to its result. An argument that is a reference arrives
   * as its value.
   */
  public List<ObjectRef> invoke(Object... args) throws YRException {
    return Collections.singletonList(start(options, args));
  }

  /** Takes a copy of the options. */
  public GoInstanceFunctionHandler<R> options(InvokeOptions options) {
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
    return callee.callOn(instanceId, options, args);
  }
}
