package org.yuanrong.services.model;

import lombok.Data;

/** A result with facts about its call. A handler that returns one responds with all its fields. */
@Data
public abstract class Response {
  private Object body;
  private String innerCode;
  private String billingDuration;
  private String invokerSummary;
  private String logResult;
  private long userFuncTime;
}
