package org.yuanrong.call;

import lombok.Getter;
import lombok.RequiredArgsConstructor;
import org.yuanrong.InvokeOptions;
import org.yuanrong.exception.YRException;
import org.yuanrong.function.YRFuncVoid;
import org.yuanrong.libruntime.generated.Libruntime.ApiType;
import org.yuanrong.runtime.MethodReference;

/** Calls a method of an instance that returns nothing. */
@Getter
@RequiredArgsConstructor
public class VoidInstanceFunctionHandler extends Handler {
  private final YRFuncVoid func;
  private final String instanceId;
  private final ApiType apiType;
  private InvokeOptions options; // null: the defaults

  /** Starts the call. A failure is not reported. */
  public void invoke(Object... args) throws YRException {
    MethodReference.of(func).callOn(instanceId, func, options, args).release();
  }

  /** Takes a copy of the options. */
  public VoidInstanceFunctionHandler options(InvokeOptions options) {
    this.options = new InvokeOptions(options);
    return this;
  }

  public InvokeOptions getOptions() {
    if (options == null) {
      options = new InvokeOptions();
    }
    return options;
  }
}
