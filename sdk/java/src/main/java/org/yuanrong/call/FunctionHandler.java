package org.yuanrong.call;

import lombok.Getter;
import lombok.RequiredArgsConstructor;
import org.yuanrong.InvokeOptions;
import org.yuanrong.exception.YRException;
import org.yuanrong.function.YRFuncR;
import org.yuanrong.runtime.MethodReference;
import org.yuanrong.runtime.client.ObjectRef;

/** Calls a function. */
@RequiredArgsConstructor
public class FunctionHandler<R> extends ResultHandler<R> {
  @Getter private final YRFuncR<R> func;

  /**
   * Starts the call, and returns a reference to its result. An argument that is a reference arrives
   * as its value.
   */
  public ObjectRef invoke(Object... args) throws YRException {
    return start(options, args);
  }

  /** Takes a copy of the options. */
  public FunctionHandler<R> options(InvokeOptions options) {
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
    return MethodReference.of(func).call(func, options, args);
  }
}
