package org.yuanrong.datasystem;

import lombok.Getter;
import lombok.Setter;

/**
 * Which node a client connects to, as whom, and how long its calls may take. It reaches the node
 * through a Unix socket, so the public and private keys have no effect.
 */
@Getter
@Setter
public class ConnectOptions {
  private String host = "";
  private int port;

  /** Milliseconds; {@code DATASYSTEM_CONNECT_TIME_MS} overrides it. */
  private int connectTimeout = 9000;

  /** Milliseconds, and the longest wait for a missing key; 0 is the connect timeout. */
  private int requestTimeout;

  /** The cluster's token, if the cluster requires one. */
  private byte[] token;

  /** The tenant; if empty, {@code DATASYSTEM_TENANT_ID} or the default tenant. */
  private String tenantId = "";

  private String clientPublicKey = "";
  private byte[] clientPrivateKey;
  private String serverPublicKey = "";

  /** For a node that has access keys; if empty, {@code DATASYSTEM_ACCESS_KEY}. */
  private String accessKey = "";

  /** If empty, {@code DATASYSTEM_SECRET_KEY}. */
  private byte[] secretKey;

  /** Whether a {@code KVClient} continues on another node when its own is lost. */
  private boolean enableCrossNodeConnection;

  /** Chooses defaults; if empty, the edition of {@code YR.init} or {@code YR_EDITION}. */
  private String edition = "";

  /** Takes the address from {@code DATASYSTEM_HOST} and {@code DATASYSTEM_PORT}. */
  public ConnectOptions() {}

  public ConnectOptions(String host, int port) {
    this.host = host;
    this.port = port;
  }

  public void setAkSkAuth(String accessKey, byte[] secretKey, String tenantId) {
    this.accessKey = accessKey;
    this.secretKey = secretKey;
    this.tenantId = tenantId;
  }
}
