package org.yuanrong.call;

import com.fasterxml.jackson.annotation.JsonFormat;
import com.fasterxml.jackson.annotation.JsonValue;
import java.util.LinkedHashMap;
import java.util.Map;
import java.util.Objects;
import lombok.Getter;
import org.yuanrong.InvokeOptions;
import org.yuanrong.exception.YRException;
import org.yuanrong.runtime.Callee;
import org.yuanrong.runtime.Errors;
import org.yuanrong.runtime.Session;
import org.yuanrong.runtime.util.Constants;
import org.yuanrong.utils.SdkUtils;

/** The base of all instance handles. A handle can be an argument, a result, or part of either. */
@JsonFormat(shape = JsonFormat.Shape.OBJECT)
abstract class Handle {
  private static final String FUNCTION_URN = "functionUrn";

  @Getter String instanceId = "";

  /** Whether each caller's calls run in the order in which they were made. */
  @Getter boolean needOrder;

  String className = "";
  String functionId = "";
  String name = "";
  String ns = "";

  private String language;

  /** Empty until the node has resolved a name to a new or an existing instance. */
  private volatile String realId = "";

  Handle(String language) {
    this.language = language;
  }

  /**
   * Waits for a named instance, and returns the ID by which other processes know it; empty if it
   * has failed.
   */
  public String getRealInstanceId() {
    try {
      return realId();
    } catch (YRException e) {
      return "";
    }
  }

  /** Asks the instance to end. Its shutdown hook runs. */
  public void terminate() throws YRException {
    terminate(false);
  }

  /** Asks the instance to end, and with {@code isSync} waits until its process is gone. */
  public void terminate(boolean isSync) throws YRException {
    Session.current().instances().terminate(instanceId, isSync);
  }

  /**
   * Leaves the instance running, until it is terminated or its job ends. A handle holds nothing
   * that must be given back.
   */
  public void release() throws YRException {
    Session.current();
  }

  /** Detaches this handle from its instance. */
  public void clearHandlerInfo() {
    instanceId = "";
    realId = "";
    className = "";
  }

  /**
   * Waits until the instance runs, and returns a map that any process can pass to {@link
   * #importHandler}.
   */
  public Map<String, String> exportHandler() throws YRException {
    realId = Session.current().instances().realId(instanceId);
    Map<String, String> map = toMap();
    map.put(Constants.INSTANCE_ROUTE, "");
    map.put(Constants.FUNCTION_ID, functionId);
    return map;
  }

  /** Makes this a handle of an exported instance. */
  public void importHandler(Map<String, String> exported) throws YRException {
    if (exported == null) {
      throw Errors.invalid("the exported handle cannot be null");
    }
    read(exported);
  }

  final void created(String name, String ns, InvokeOptions options) {
    this.name = Objects.toString(name, "");
    this.ns = Objects.toString(ns, "");
    needOrder = Callee.isOrdered(options);
  }

  @JsonValue
  final Map<String, String> toMap() throws YRException {

    Map<String, String> map = new LinkedHashMap<>();
    map.put(Constants.INSTANCE_KEY, instanceId);
    map.put(Constants.INSTANCE_ID, realId());
    map.put(Constants.CLASS_NAME, className);
    map.put(FUNCTION_URN, SdkUtils.urnOf(functionId));
    map.put(Constants.NEED_ORDER, Boolean.toString(needOrder));
    map.put(Constants.LANGUAGE_KEY, language);
    return map;
  }

  final void read(Map<String, String> map) throws YRException {
    realId = SdkUtils.defaultIfNotFound(map, Constants.INSTANCE_ID, "");
    instanceId =
        realId.isEmpty() ? SdkUtils.defaultIfNotFound(map, Constants.INSTANCE_KEY, "") : realId;
    className = SdkUtils.defaultIfNotFound(map, Constants.CLASS_NAME, "");
    String urn = map.get(FUNCTION_URN);
    functionId =
        SdkUtils.defaultIfNotFound(
            map, Constants.FUNCTION_ID, SdkUtils.checkURN(urn) ? idOf(urn) : "");
    name = SdkUtils.defaultIfNotFound(map, Constants.INSTANCE_NAME, "");
    ns = SdkUtils.defaultIfNotFound(map, Constants.INSTANCE_NS, "");
    needOrder = Boolean.parseBoolean(map.get(Constants.NEED_ORDER));
    language = SdkUtils.defaultIfNotFound(map, Constants.LANGUAGE_KEY, language);
  }

  static String idOf(String urn) throws YRException {
    return urn == null || urn.isEmpty() ? "" : SdkUtils.reformatFunctionUrn(urn);
  }

  private String realId() throws YRException {
    if (realId.isEmpty()) {
      realId = name.isEmpty() ? instanceId : Session.current().instances().realId(instanceId);
    }
    return realId;
  }
}
