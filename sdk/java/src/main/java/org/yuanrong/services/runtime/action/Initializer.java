package org.yuanrong.services.runtime.action;

import lombok.Data;

/** What runs before an instance's first request, and for how many seconds at most. */
@Data
public class Initializer {
  private String initializerHandler;
  private int initializerTimeout;
}
