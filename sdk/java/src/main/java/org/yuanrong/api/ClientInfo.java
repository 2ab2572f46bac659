package org.yuanrong.api;

import lombok.Data;

/** Describes the session that {@code YR.init} has opened. */
@Data
public class ClientInfo {
  private String jobID;

  /** For {@code YR.setContext}; empty without {@code enableSetContext}. */
  private String context = "";
}
