package org.yuanrong.call;

import com.fasterxml.jackson.annotation.JsonCreator;
import java.util.Map;
import lombok.Getter;
import org.yuanrong.exception.YRException;
import org.yuanrong.function.YRFunc0;
import org.yuanrong.function.YRFunc1;
import org.yuanrong.function.YRFunc2;
import org.yuanrong.function.YRFunc3;
import org.yuanrong.function.YRFunc4;
import org.yuanrong.function.YRFunc5;
import org.yuanrong.function.YRFuncVoid0;
import org.yuanrong.function.YRFuncVoid1;
import org.yuanrong.function.YRFuncVoid2;
import org.yuanrong.function.YRFuncVoid3;
import org.yuanrong.function.YRFuncVoid4;
import org.yuanrong.function.YRFuncVoid5;
import org.yuanrong.libruntime.generated.Libruntime.ApiType;
import org.yuanrong.runtime.util.Constants;
import org.yuanrong.utils.SdkUtils;

/** A Java instance whose class the caller has: {@code counter.function(Counter::add).invoke(1)}. */
public class InstanceHandler extends Handle {
  @Getter private ApiType apiType;

  public InstanceHandler() {
    this("", ApiType.Function);
  }

  public InstanceHandler(String instanceId, ApiType apiType) {
    super("java");
    this.instanceId = instanceId;
    this.apiType = apiType;
  }

  @JsonCreator(mode = JsonCreator.Mode.DELEGATING)
  InstanceHandler(Map<String, String> map) throws YRException {
    this();
    read(map);
  }

  public String getName() {
    return name;
  }

  public String getNs() {
    return ns;
  }

  public <R> InstanceFunctionHandler<R> function(YRFunc0<R> func) {
    return new InstanceFunctionHandler<>(func, this);
  }

  public <T0, R> InstanceFunctionHandler<R> function(YRFunc1<T0, R> func) {
    return new InstanceFunctionHandler<>(func, this);
  }

  public <T0, T1, R> InstanceFunctionHandler<R> function(YRFunc2<T0, T1, R> func) {
    return new InstanceFunctionHandler<>(func, this);
  }

  public <T0, T1, T2, R> InstanceFunctionHandler<R> function(YRFunc3<T0, T1, T2, R> func) {
    return new InstanceFunctionHandler<>(func, this);
  }

  public <T0, T1, T2, T3, R> InstanceFunctionHandler<R> function(YRFunc4<T0, T1, T2, T3, R> func) {
    return new InstanceFunctionHandler<>(func, this);
  }

  public <T0, T1, T2, T3, T4, R> InstanceFunctionHandler<R> function(
      YRFunc5<T0, T1, T2, T3, T4, R> func) {
    return new InstanceFunctionHandler<>(func, this);
  }

  public VoidInstanceFunctionHandler function(YRFuncVoid0 func) {
    return new VoidInstanceFunctionHandler(func, instanceId, apiType);
  }

  public <T0> VoidInstanceFunctionHandler function(YRFuncVoid1<T0> func) {
    return new VoidInstanceFunctionHandler(func, instanceId, apiType);
  }

  public <T0, T1> VoidInstanceFunctionHandler function(YRFuncVoid2<T0, T1> func) {
    return new VoidInstanceFunctionHandler(func, instanceId, apiType);
  }

  public <T0, T1, T2> VoidInstanceFunctionHandler function(YRFuncVoid3<T0, T1, T2> func) {
    return new VoidInstanceFunctionHandler(func, instanceId, apiType);
  }

  public <T0, T1, T2, T3> VoidInstanceFunctionHandler function(YRFuncVoid4<T0, T1, T2, T3> func) {
    return new VoidInstanceFunctionHandler(func, instanceId, apiType);
  }

  public <T0, T1, T2, T3, T4> VoidInstanceFunctionHandler function(
      YRFuncVoid5<T0, T1, T2, T3, T4> func) {
    return new VoidInstanceFunctionHandler(func, instanceId, apiType);
  }

  @Override
  public void clearHandlerInfo() {
    super.clearHandlerInfo();
    apiType = null;
  }

  @Override
  public Map<String, String> exportHandler() throws YRException {
    Map<String, String> map = super.exportHandler();
    map.put(Constants.API_TYPE, Integer.toString(apiType.getNumber()));
    map.put(Constants.INSTANCE_NAME, name);
    map.put(Constants.INSTANCE_NS, ns);
    return map;
  }

  @Override
  public void importHandler(Map<String, String> exported) throws YRException {
    super.importHandler(exported);
    String number = SdkUtils.defaultIfNotFound(exported, Constants.API_TYPE, "");
    apiType =
        number.matches("[0-3]") ? ApiType.forNumber(Integer.parseInt(number)) : ApiType.Function;
  }
}
