package org.yuanrong.call;

import lombok.Data;
import lombok.EqualsAndHashCode;
import org.yuanrong.InvokeOptions;
import org.yuanrong.exception.YRException;
import org.yuanrong.function.YRFuncR;
import org.yuanrong.libruntime.generated.Libruntime.ApiType;
import org.yuanrong.runtime.MethodReference;

/**
 * Makes instances with a constructor, a factory method or a lambda. An existing instance with the
 * same name is reused.
 */
@Data
@EqualsAndHashCode(callSuper = false)
public class InstanceCreator<A> extends Handler {
  private final YRFuncR<A> func;
  private InvokeOptions options = new InvokeOptions();
  private String name;
  private String nameSpace;
  private ApiType apiType;

  public InstanceCreator(YRFuncR<A> func) {
    this(func, ApiType.Function);
  }

  public InstanceCreator(YRFuncR<A> func, ApiType apiType) {
    this(func, "", "", apiType);
  }

  public InstanceCreator(YRFuncR<A> func, String name, String nameSpace) {
    this(func, name, nameSpace, ApiType.Function);
  }

  public InstanceCreator(YRFuncR<A> func, String name, String nameSpace, ApiType apiType) {
    this.func = func;
    this.name = name;
    this.nameSpace = nameSpace;
    this.apiType = apiType;
  }

  /**
   * Starts making the instance, which can be called at once. If it cannot be made, its calls fail
   * with the reason.
   */
  public InstanceHandler invoke(Object... args) throws YRException {
    MethodReference maker = MethodReference.of(func);
    InstanceHandler handle =
        new InstanceHandler(maker.create(func, name, nameSpace, options, args), apiType);
    handle.className = maker.getMeta().getClassName();
    handle.created(name, nameSpace, options);
    return handle;
  }

  /** Takes a copy of the options. */
  public InstanceCreator<A> options(InvokeOptions options) {
    this.options = new InvokeOptions(options);
    return this;
  }
}
