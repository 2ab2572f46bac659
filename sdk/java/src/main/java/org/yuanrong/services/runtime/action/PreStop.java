package org.yuanrong.services.runtime.action;

import lombok.Data;

/** The hook that runs after an instance's last request, and its timeout in seconds. */
@Data
public class PreStop {
  private String preStopHandler;
  private int preStopTimeout;
}
