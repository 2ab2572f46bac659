package org.yuanrong.call;

import com.fasterxml.jackson.annotation.JsonCreator;
import java.util.Map;
import org.yuanrong.exception.YRException;
import org.yuanrong.function.GoInstanceMethod;

/** A Go instance whose methods are called by name. */
public class GoInstanceHandler extends Handle {
  public GoInstanceHandler() {
    super("go");
  }

  public GoInstanceHandler(String instanceId, String className) {
    this();
    this.instanceId = instanceId;
    this.className = className;
  }

  @JsonCreator(mode = JsonCreator.Mode.DELEGATING)
  GoInstanceHandler(Map<String, String> map) throws YRException {
    this();
    read(map);
  }

  public <R> GoInstanceFunctionHandler<R> function(GoInstanceMethod<R> method) {
    return new GoInstanceFunctionHandler<>(method, this);
  }

  public String getClassName() {
    return className;
  }
}
