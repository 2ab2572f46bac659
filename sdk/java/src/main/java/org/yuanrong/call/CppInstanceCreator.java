package org.yuanrong.call;

import lombok.RequiredArgsConstructor;
import org.yuanrong.InvokeOptions;
import org.yuanrong.exception.YRException;
import org.yuanrong.function.CppInstanceClass;
import org.yuanrong.runtime.Callee;

/** Makes instances of a C++ class. An existing instance with the same name is reused. */
@RequiredArgsConstructor
public class CppInstanceCreator {
  private final CppInstanceClass type;
  private final String name;
  private final String nameSpace;
  private String urn;
  private InvokeOptions options; // null: the defaults

  public CppInstanceCreator(CppInstanceClass type) {
    this(type, "", "");
  }

  /**
   * Starts making the instance, which can be called at once. If it cannot be made, its calls fail
   * with the reason.
   */
  public CppInstanceHandler invoke(Object... args) throws YRException {
    String factory =
        type.initFunctionName.contains("::")
            ? type.initFunctionName
            : type.className + "::" + type.initFunctionName;
    String id =
        new Callee("cpp", type.className, factory, urn, null)
            .create(name, nameSpace, options, args);
    CppInstanceHandler handle = new CppInstanceHandler(id, Handle.idOf(urn), type.className);
    handle.created(name, nameSpace, options);
    return handle;
  }

  /** Names the registered function that has the code. */
  public CppInstanceCreator setUrn(String urn) {
    this.urn = urn;
    return this;
  }

  /** Takes a copy of the options. */
  public CppInstanceCreator options(InvokeOptions options) {
    this.options = new InvokeOptions(options);
    return this;
  }
}
