package org.yuanrong.services.runtime.action;

import lombok.Getter;
import lombok.NoArgsConstructor;
import lombok.Setter;

/** The values from the headers of one request. */
@Getter
@Setter
@NoArgsConstructor
public class ContextInvokeParams {
  private String requestID = "";
  private String invokeID = "";
  private String alias = "";
  private String accessKey = "";
  private String secretKey = "";
  private String securityAccessKey = "";
  private String securitySecretKey = "";
  private String token = "";
  private String securityToken = "";
  private String workflowID = "";
  private String workflowRunID = "";
  private String workflowStateID = "";
  private String reqStreamName = "";
  private String respStreamName = "";

  public ContextInvokeParams(ContextInvokeParams other) {
    requestID = other.requestID;
    invokeID = other.invokeID;
    alias = other.alias;
    accessKey = other.accessKey;
    secretKey = other.secretKey;
    securityAccessKey = other.securityAccessKey;
    securitySecretKey = other.securitySecretKey;
    token = other.token;
    securityToken = other.securityToken;
    workflowID = other.workflowID;
    workflowRunID = other.workflowRunID;
    workflowStateID = other.workflowStateID;
    reqStreamName = other.reqStreamName;
    respStreamName = other.respStreamName;
  }
}
