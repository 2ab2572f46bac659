package org.yuanrong.call;

import com.fasterxml.jackson.annotation.JsonCreator;
import java.util.Map;
import org.yuanrong.exception.YRException;
import org.yuanrong.function.CppInstanceMethod;

/** A C++ instance whose methods are called by name. */
public class CppInstanceHandler extends Handle {
  public CppInstanceHandler() {
    super("cpp");
  }

  public CppInstanceHandler(String instanceId, String functionId, String className) {
    this();
    this.instanceId = instanceId;
    this.functionId = functionId;
    this.className = className;
  }

  @JsonCreator(mode = JsonCreator.Mode.DELEGATING)
  CppInstanceHandler(Map<String, String> map) throws YRException {
    this();
    read(map);
  }

  public <R> CppInstanceFunctionHandler<R> function(CppInstanceMethod<R> method) {
    return new CppInstanceFunctionHandler<>(method, this);
  }

  public String getClassName() {
    return className;
  }

  public String getFunctionId() {
    return functionId;
  }
}
