package org.yuanrong.services.runtime.action;

import lombok.Data;

/** What an instance has: millicores and MB. */
@Data
public class ResourceMetaData {
  private int cpu;
  private int memory;
}
