package org.yuanrong.services.runtime.action;

import java.util.Map;
import lombok.EqualsAndHashCode;
import lombok.Getter;
import lombok.NoArgsConstructor;
import lombok.Setter;
import org.yuanrong.services.logger.UserFunctionLogger;
import org.yuanrong.services.runtime.Context;
import org.yuanrong.services.runtime.RuntimeLogger;
import org.yuanrong.services.session.SessionService;

/** The context that handlers get. Their unit tests can fill one through its setters. */
@Getter
@Setter
@NoArgsConstructor
@EqualsAndHashCode
public class ContextImpl implements Context {
  private FunctionMetaData funcMetaData = new FunctionMetaData();
  private ResourceMetaData resourceMetaData = new ResourceMetaData();
  private ExtendedMetaData extendedMetaData = new ExtendedMetaData();
  private DelegateDecrypt delegateDecrypt;
  private String instanceID = "";
  private String instanceLabel = "";
  private UserFunctionLogger logger = new UserFunctionLogger();

  private ContextInvokeParams contextInvokeParams = new ContextInvokeParams();
  private String invokeProperty = "";
  private long startTime = System.currentTimeMillis();
  private Stream stream = new Stream();
  private String sessionId = "";
  private SessionService sessionService;
  private Object state;
  private Map<String, String> extraMap;

  /** Makes the context of a new request to the same instance. */
  public ContextImpl(ContextImpl other) {
    funcMetaData = other.funcMetaData;
    resourceMetaData = other.resourceMetaData;
    extendedMetaData = other.extendedMetaData;
    delegateDecrypt = other.delegateDecrypt;
    instanceID = other.instanceID;
    instanceLabel = other.instanceLabel;
    logger = other.logger;
  }

  @Override
  public void setTraceID(String traceID) {
    contextInvokeParams.setRequestID(traceID);
  }

  @Override
  public String getRequestID() {
    return contextInvokeParams.getRequestID();
  }

  @Override
  public String getTraceID() {
    return getRequestID();
  }

  @Override
  public String getInvokeID() {
    return contextInvokeParams.getInvokeID();
  }

  @Override
  public String getAlias() {
    return contextInvokeParams.getAlias();
  }

  @Override
  public int getRemainingTimeInMilliSeconds() {
    return (int)
        Math.max(
            0,
            Math.min(
                Integer.MAX_VALUE,
                startTime + getRunningTimeInSeconds() * 1000L - System.currentTimeMillis()));
  }

  @Override
  public int getRunningTimeInSeconds() {
    return funcMetaData.getTimeout();
  }

  @Override
  public String getUserData(String key) {
    return funcMetaData.getUserData().get(key);
  }

  @Override
  public String getProjectID() {
    return funcMetaData.getTenantId();
  }

  @Override
  public String getPackage() {
    return funcMetaData.getService();
  }

  @Override
  public String getFunctionName() {
    return funcMetaData.getFuncName();
  }

  @Override
  public String getVersion() {
    return funcMetaData.getVersion();
  }

  @Override
  public int getMemorySize() {
    return resourceMetaData.getMemory();
  }

  @Override
  public int getCPUNumber() {
    return resourceMetaData.getCpu();
  }

  @Override
  public RuntimeLogger getLogger() {
    return logger;
  }

  @Override
  public String getAccessKey() {
    return contextInvokeParams.getAccessKey();
  }

  @Override
  public String getSecretKey() {
    return contextInvokeParams.getSecretKey();
  }

  @Override
  public String getSecurityAccessKey() {
    return contextInvokeParams.getSecurityAccessKey();
  }

  @Override
  public String getSecuritySecretKey() {
    return contextInvokeParams.getSecuritySecretKey();
  }

  @Override
  public String getToken() {
    return contextInvokeParams.getToken();
  }

  @Override
  public String getSecurityToken() {
    return contextInvokeParams.getSecurityToken();
  }

  @Override
  public String getWorkflowID() {
    return contextInvokeParams.getWorkflowID();
  }

  @Override
  public String getWorkflowRunID() {
    return contextInvokeParams.getWorkflowRunID();
  }

  @Override
  public String getWorkflowStateID() {
    return contextInvokeParams.getWorkflowStateID();
  }

  @Override
  public String getReqStreamName() {
    return contextInvokeParams.getReqStreamName();
  }

  @Override
  public String getRespStreamName() {
    return contextInvokeParams.getRespStreamName();
  }

  @Override
  public String getFrontendResponseStreamName() {
    return "";
  }

  @Override
  public String getIAMToken() {
    return "";
  }
}
