package org.yuanrong.services.runtime.action;

import lombok.Data;

/** What runs after an instance's last request, and for how many seconds at most. */
@Data
public class PreStop {
  private String preStopHandler;
  private int preStopTimeout;
}
