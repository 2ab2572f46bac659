package org.yuanrong.jni;

import lombok.Data;
import lombok.NoArgsConstructor;

/** The addresses of a cluster. */
@Data
@NoArgsConstructor
public class YRAutoInitInfo {
  private String serverAddr;
  private String dsAddr;
  private String functionSystemServerIpAddr;
  private int functionSystemServerPort;
  private String dataSystemIpAddr;
  private int dataSystemPort;
  private boolean inCluster;

  public YRAutoInitInfo(String serverAddr, String dsAddr, boolean inCluster) {
    this.serverAddr = serverAddr;
    this.dsAddr = dsAddr;
    this.inCluster = inCluster;
  }
}
