package org.yuanrong.services.runtime.action;

import lombok.Data;

/** A log service, for programs that fill a context themselves. yr writes logs to files. */
@Data
public class LogTankService {
  private String logGroupId;
  private String logStreamId;
}
