package org.yuanrong.services.runtime.action;

import lombok.Data;

/** The resources of an instance, in millicores and MB. */
@Data
public class ResourceMetaData {
  private int cpu;
  private int memory;
}
