package org.yuanrong.call;

import lombok.RequiredArgsConstructor;
import org.yuanrong.InvokeOptions;
import org.yuanrong.exception.YRException;
import org.yuanrong.function.GoInstanceClass;
import org.yuanrong.libruntime.generated.Libruntime.FunctionMeta;
import org.yuanrong.libruntime.generated.Libruntime.LanguageType;
import org.yuanrong.runtime.Callee;

/** Makes instances of a Go class. An existing instance with the same name is reused. */
@RequiredArgsConstructor
public class GoInstanceCreator {
  private final GoInstanceClass type;
  private final String name;
  private final String nameSpace;
  private String urn;
  private InvokeOptions options; // null: the defaults

  public GoInstanceCreator(GoInstanceClass type) {
    this(type, "", "");
  }

  /**
   * Starts making the instance, which can be called at once. If it cannot be made, its calls fail
   * with the reason.
   */
  public GoInstanceHandler invoke(Object... args) throws YRException {
    String id =
        new Callee("go", "", type.className, urn, null).create(name, nameSpace, options, args);
    GoInstanceHandler handle = new GoInstanceHandler(id, type.className);
    handle.created(name, nameSpace, options);
    return handle;
  }

  /** Names the registered function that has the code. */
  public GoInstanceCreator setUrn(String urn) {
    this.urn = urn;
    return this;
  }

  /** Takes a copy of the options. */
  public GoInstanceCreator options(InvokeOptions options) {
    this.options = new InvokeOptions(options);
    return this;
  }

  public FunctionMeta getFunctionMeta() {
    return FunctionMeta.newBuilder()
        .setLanguage(LanguageType.Golang)
        .setClassName(type.className)
        .setFunctionName(type.className)
        .setName(name)
        .setNs(nameSpace)
        .build();
  }
}
