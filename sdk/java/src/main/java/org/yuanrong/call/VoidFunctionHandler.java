package org.yuanrong.call;

import lombok.RequiredArgsConstructor;
import org.yuanrong.InvokeOptions;
import org.yuanrong.exception.YRException;
import org.yuanrong.function.YRFuncVoid;
import org.yuanrong.runtime.MethodReference;

/** Calls a function that returns nothing. */
@RequiredArgsConstructor
public class VoidFunctionHandler extends Handler {
  private final YRFuncVoid func;
  private InvokeOptions options; // null: the defaults

  /** Starts the call. A failure is not reported. */
  public void invoke(Object... args) throws YRException {
    MethodReference.of(func).call(func, options, args).release();
  }

  /** Takes a copy of the options. */
  public VoidFunctionHandler options(InvokeOptions options) {
    this.options = new InvokeOptions(options);
    return this;
  }
}
