package org.yuanrong;

import lombok.AllArgsConstructor;
import lombok.Data;
import lombok.NoArgsConstructor;

/** How the instances of a group are created and ended. */
@Data
@NoArgsConstructor
@AllArgsConstructor
public class GroupOptions {
  /** Seconds to wait for capacity for all members; 0 stands for 30, and -1 is no limit. */
  private int timeout;

  /** When one member ends, all do. */
  private boolean sameLifecycle = true;

  public GroupOptions(int timeout) {
    this.timeout = timeout;
  }
}
