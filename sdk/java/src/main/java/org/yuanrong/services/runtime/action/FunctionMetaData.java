package org.yuanrong.services.runtime.action;

import java.util.HashMap;
import java.util.Map;
import lombok.Data;

/** A function as it is registered. */
@Data
public class FunctionMetaData {
  private String tenantId;
  private String service;
  private String funcName;
  private String version;
  private String alias;
  private String handler;

  /** In seconds. */
  private int timeout;

  private Map<String, String> userData = new HashMap<>();
}
