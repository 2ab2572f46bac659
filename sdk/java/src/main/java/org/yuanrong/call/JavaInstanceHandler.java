package org.yuanrong.call;

import com.fasterxml.jackson.annotation.JsonCreator;
import java.util.Map;
import org.yuanrong.exception.YRException;
import org.yuanrong.function.JavaInstanceMethod;

/** A Java instance whose methods are called by name. */
public class JavaInstanceHandler extends Handle {
  public JavaInstanceHandler() {
    super("java");
  }

  public JavaInstanceHandler(String instanceId, String functionId, String className) {
    this();
    this.instanceId = instanceId;
    this.functionId = functionId;
    this.className = className;
  }

  @JsonCreator(mode = JsonCreator.Mode.DELEGATING)
  JavaInstanceHandler(Map<String, String> map) throws YRException {
    this();
    read(map);
  }

  public <R> JavaInstanceFunctionHandler<R> function(JavaInstanceMethod<R> method) {
    return new JavaInstanceFunctionHandler<>(method, this);
  }

  public String getClassName() {
    return className;
  }

  public String getFunctionId() {
    return functionId;
  }
}
