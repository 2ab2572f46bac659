package org.yuanrong.services.runtime.action;

import lombok.Data;

/** The hooks of a function. */
@Data
public class ExtendedMetaData {
  private Initializer initializer = new Initializer();
  private PreStop preStop = new PreStop();
  private LogTankService logTankService;
}
