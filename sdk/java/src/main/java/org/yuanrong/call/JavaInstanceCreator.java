package org.yuanrong.call;

import lombok.RequiredArgsConstructor;
import org.yuanrong.InvokeOptions;
import org.yuanrong.exception.YRException;
import org.yuanrong.function.JavaInstanceClass;
import org.yuanrong.libruntime.generated.Libruntime.FunctionMeta;
import org.yuanrong.libruntime.generated.Libruntime.LanguageType;
import org.yuanrong.runtime.Callee;

/** Makes instances of a Java class. An existing instance with the same name is reused. */
@RequiredArgsConstructor
public class JavaInstanceCreator {
  private final JavaInstanceClass type;
  private final String name;
  private final String nameSpace;
  private String urn;
  private InvokeOptions options; // null: the defaults

  public JavaInstanceCreator(JavaInstanceClass type) {
    this(type, "", "");
  }

  /**
   * Starts making the instance, which can be called at once. If it cannot be made, its calls fail
   * with the reason.
   */
  public JavaInstanceHandler invoke(Object... args) throws YRException {
    String id =
        new Callee("java", type.className, "", urn, null).create(name, nameSpace, options, args);
    JavaInstanceHandler handle = new JavaInstanceHandler(id, Handle.idOf(urn), type.className);
    handle.created(name, nameSpace, options);
    return handle;
  }

  /** Names the registered function that has the code. */
  public JavaInstanceCreator setUrn(String urn) {
    this.urn = urn;
    return this;
  }

  /** Takes a copy of the options. */
  public JavaInstanceCreator options(InvokeOptions options) {
    this.options = new InvokeOptions(options);
    return this;
  }

  public FunctionMeta getFunctionMeta() {
    return FunctionMeta.newBuilder()
        .setLanguage(LanguageType.Java)
        .setClassName(type.className)
        .setFunctionName("<init>")
        .setName(name)
        .setNs(nameSpace)
        .build();
  }
}
