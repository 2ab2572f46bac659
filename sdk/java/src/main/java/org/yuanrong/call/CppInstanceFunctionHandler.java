package org.yuanrong.call;

import lombok.Getter;
import org.yuanrong.InvokeOptions;
import org.yuanrong.exception.YRException;
import org.yuanrong.function.CppInstanceMethod;
import org.yuanrong.runtime.Callee;
import org.yuanrong.runtime.client.ObjectRef;

/** Calls a method of a C++ instance by its name. */
public class CppInstanceFunctionHandler<R> extends ResultHandler<R> {
  @Getter private final CppInstanceMethod<R> cppInstanceMethod;
  @Getter private final String instanceId;
  @Getter private final String functionId;
  @Getter private final String className;
  private final Callee callee;

  CppInstanceFunctionHandler(CppInstanceMethod<R> method, Handle instance) {
    cppInstanceMethod = method;
    instanceId = instance.instanceId;
    functionId = instance.functionId;
    className = instance.className;
    callee = new Callee("cpp", className, method.methodName, null, method.returnType);
  }

  /**
   * Starts the call, and returns a reference to its result. An argument that is a reference arrives
   * as its value.
   */
  public ObjectRef invoke(Object... args) throws YRException {
    return start(options, args);
  }

  /** Takes a copy of the options. */
  public CppInstanceFunctionHandler<R> options(InvokeOptions options) {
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
