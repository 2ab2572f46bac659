package org.yuanrong.call;

import lombok.Getter;
import org.yuanrong.InvokeOptions;
import org.yuanrong.exception.YRException;
import org.yuanrong.function.PyInstanceMethod;
import org.yuanrong.runtime.Callee;
import org.yuanrong.runtime.client.ObjectRef;

/** Calls a method of a Python instance by its name. */
public class PyInstanceFunctionHandler<R> extends ResultHandler<R> {
  @Getter private final PyInstanceMethod<R> pyInstanceMethod;
  @Getter private final String instanceId;
  @Getter private final String functionId;
  @Getter private final String className;
  private final Callee callee;

  PyInstanceFunctionHandler(PyInstanceMethod<R> method, Handle instance) {
    pyInstanceMethod = method;
    instanceId = instance.instanceId;
    functionId = instance.functionId;
    className = instance.className;
    callee = new Callee("python", className, method.methodName, null, method.returnType);
  }

  /**
   * Starts the call, and returns a reference to its result. An argument that is a reference arrives
   * as its value.
   */
  public ObjectRef invoke(Object... args) throws YRException {
    return start(options, args);
  }

  /** Takes a copy of the options. */
  public PyInstanceFunctionHandler<R> options(InvokeOptions options) {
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
