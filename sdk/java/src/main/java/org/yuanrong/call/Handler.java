package org.yuanrong.call;

import org.yuanrong.exception.YRException;
import org.yuanrong.function.YRFunc;
import org.yuanrong.libruntime.generated.Libruntime.ApiType;
import org.yuanrong.libruntime.generated.Libruntime.FunctionMeta;
import org.yuanrong.runtime.MethodReference;

/** The base of the classes that call a method reference or a lambda. */
public class Handler {
  public static FunctionMeta getFunctionMeta(YRFunc func, ApiType apiType) throws YRException {
    return getFunctionMeta(func, apiType, "", "");
  }

  /**
   * Returns the class, the name and the descriptor of the method.
   *
   * @throws YRException 1001 if this is neither a method reference nor a lambda
   */
  public static FunctionMeta getFunctionMeta(
      YRFunc func, ApiType apiType, String namespace, String name) throws YRException {
    return MethodReference.of(func).getMeta().toBuilder()
        .setApiType(apiType)
        .setNs(namespace)
        .setName(name)
        .build();
  }
}
