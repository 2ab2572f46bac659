package org.yuanrong.call;

import org.yuanrong.InvokeOptions;
import org.yuanrong.exception.YRException;
import org.yuanrong.function.CppFunction;
import org.yuanrong.runtime.Callee;
import org.yuanrong.runtime.client.ObjectRef;

/** Calls a C++ function by its name. */
public class CppFunctionHandler<R> extends ResultHandler<R> {
  private final CppFunction<R> function;
  private Callee callee;

  public CppFunctionHandler(CppFunction<R> function) {
    this.function = function;
    callee = callee(null);
  }

  /**
   * Starts the call, and returns a reference to its result. An argument that is a reference arrives
   * as its value.
   */
  public ObjectRef invoke(Object... args) throws YRException {
    return start(options, args);
  }

  /** Names the registered function that has the code. */
  public CppFunctionHandler<R> setUrn(String urn) {
    callee = callee(urn);
    return this;
  }

  /** Takes a copy of the options. */
  public CppFunctionHandler<R> options(InvokeOptions options) {
    this.options = new InvokeOptions(options);
    return this;
  }

  private Callee callee(String urn) {
    return new Callee("cpp", "", function.functionName, urn, function.returnType);
  }

  @Override
  ObjectRef start(InvokeOptions options, Object[] args) throws YRException {
    return callee.call(options, args);
  }
}
