package org.yuanrong.services.runtime;

import java.util.Map;
import org.yuanrong.services.runtime.action.Stream;
import org.yuanrong.services.session.SessionService;

/** Information about a handler's request and function. */
public interface Context {
  /** Returns the header {@code X-Trace-Id}, or the one that was made for the request. */
  String getRequestID();

  /** Returns the same as {@link #getRequestID}. */
  String getTraceID();

  /** Returns the header {@code X-Request-Id}. */
  String getInvokeID();

  /** Returns all headers, as lines {@code Name:value}. */
  String getInvokeProperty();

  /** Returns the alias under which the function was called, or the empty text. */
  String getAlias();

  /** Returns what is left of the timeout. */
  int getRemainingTimeInMilliSeconds();

  /** Returns the function's timeout. */
  int getRunningTimeInSeconds();

  /** Returns a variable of the function's environment, or null. */
  String getUserData(String key);

  /** Returns the tenant. */
  String getProjectID();

  /** Returns the service. */
  String getPackage();

  /** Returns the function's name within its service. */
  String getFunctionName();

  /** Returns the version, such as {@code latest}. */
  String getVersion();

  /** Returns the instance's memory in MB. */
  int getMemorySize();

  /** Returns the instance's millicores. */
  int getCPUNumber();

  /** Returns what {@code yr logs} calls the instance. */
  String getInstanceID();

  /** Returns the logger for the instance's log. */
  RuntimeLogger getLogger();

  /** Returns the stream for the events of the response. */
  Stream getStream();

  /** Returns the request's session, or the empty text. */
  String getSessionId();

  /**
   * Returns the service for that session; null without one, or without {@code enableAgentSession}.
   */
  SessionService getSessionService();

  /** Returns the header {@code X-Access-Key}. */
  String getAccessKey();

  /** Returns the header {@code X-Secret-Key}. */
  String getSecretKey();

  /** Returns the header {@code X-Security-Access-Key}. */
  String getSecurityAccessKey();

  /** Returns the header {@code X-Security-Secret-Key}. */
  String getSecuritySecretKey();

  /** Returns the header {@code X-Auth-Token}. */
  String getToken();

  /** Returns the header {@code X-Security-Token}. */
  String getSecurityToken();

  /** Returns what was set in this request. */
  Object getState();

  void setState(Object state);

  /** Returns what was set in this request. */
  Map<String, String> getExtraMap();

  void setExtraMap(Map<String, String> extraMap);

  void setTraceID(String traceID);

  /** Returns the label of the instance's reserved pool, or the empty text. */
  default String getInstanceLabel() {
    return "";
  }

  // These are empty: yr has no workflows and no IAM.

  String getWorkflowID();

  String getWorkflowRunID();

  String getWorkflowStateID();

  String getReqStreamName();

  String getRespStreamName();

  String getFrontendResponseStreamName();

  String getIAMToken();
}
