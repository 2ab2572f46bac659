package org.yuanrong.call;

import org.yuanrong.InvokeOptions;
import org.yuanrong.exception.YRException;
import org.yuanrong.function.JavaFunction;
import org.yuanrong.runtime.Callee;
import org.yuanrong.runtime.client.ObjectRef;

/** Calls a Java function by its name. */
public class JavaFunctionHandler<R> extends ResultHandler<R> {
  private final JavaFunction<R> function;
  private Callee callee;

  public JavaFunctionHandler(JavaFunction<R> function) {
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
  public JavaFunctionHandler<R> setUrn(String urn) {
    callee = callee(urn);
    return this;
  }

  /** Takes a copy of the options. */
  public JavaFunctionHandler<R> options(InvokeOptions options) {
    this.options = new InvokeOptions(options);
    return this;
  }

  private Callee callee(String urn) {
    return new Callee("java", function.className, function.functionName, urn, function.returnType);
  }

  @Override
  ObjectRef start(InvokeOptions options, Object[] args) throws YRException {
    return callee.call(options, args);
  }
}
