package org.yuanrong.call;

import lombok.RequiredArgsConstructor;
import org.yuanrong.InvokeOptions;
import org.yuanrong.exception.YRException;
import org.yuanrong.function.PyInstanceClass;
import org.yuanrong.runtime.Callee;

/** Makes instances of a Python class. An existing instance with the same name is reused. */
@RequiredArgsConstructor
public class PyInstanceCreator {
  private final PyInstanceClass type;
  private final String name;
  private final String nameSpace;
  private String urn;
  private InvokeOptions options; // null: the defaults

  public PyInstanceCreator(PyInstanceClass type) {
    this(type, "", "");
  }

  /**
   * Starts making the instance, which can be called at once. If it cannot be made, its calls fail
   * with the reason.
   */
  public PyInstanceHandler invoke(Object... args) throws YRException {
    String id =
        new Callee("python", type.moduleName, type.className, urn, null)
            .create(name, nameSpace, options, args);
    PyInstanceHandler handle = new PyInstanceHandler(id, Handle.idOf(urn), type.className);
    handle.created(name, nameSpace, options);
    return handle;
  }

  /** Names the registered function that has the code. */
  public PyInstanceCreator setUrn(String urn) {
    this.urn = urn;
    return this;
  }

  /** Takes a copy of the options. */
  public PyInstanceCreator options(InvokeOptions options) {
    this.options = new InvokeOptions(options);
    return this;
  }
}
