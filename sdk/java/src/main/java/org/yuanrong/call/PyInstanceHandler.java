package org.yuanrong.call;

import com.fasterxml.jackson.annotation.JsonCreator;
import java.util.Map;
import org.yuanrong.exception.YRException;
import org.yuanrong.function.PyInstanceMethod;

/** A Python instance whose methods are called by name. */
public class PyInstanceHandler extends Handle {
  public PyInstanceHandler() {
    super("python");
  }

  public PyInstanceHandler(String instanceId, String functionId, String className) {
    this();
    this.instanceId = instanceId;
    this.functionId = functionId;
    this.className = className;
  }

  @JsonCreator(mode = JsonCreator.Mode.DELEGATING)
  PyInstanceHandler(Map<String, String> map) throws YRException {
    this();
    read(map);
  }

  public <R> PyInstanceFunctionHandler<R> function(PyInstanceMethod<R> method) {
    return new PyInstanceFunctionHandler<>(method, this);
  }

  public String getClassName() {
    return className;
  }

  public String getFunctionId() {
    return functionId;
  }
}
