package org.yuanrong.services.runtime.action;

import lombok.Data;

/** The hook that runs before an instance's first request, and its timeout in seconds. */
@Data
public class Initializer {
  private String initializerHandler;
  private int initializerTimeout;
}
