package org.yuanrong.services.runtime.action;

import lombok.Getter;
import lombok.Setter;

/** What the headers of one request say. */
@Getter
@Setter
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
}
