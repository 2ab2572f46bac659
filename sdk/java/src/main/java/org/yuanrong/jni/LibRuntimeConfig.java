package org.yuanrong.jni;

import java.util.List;
import java.util.Map;
import lombok.Data;
import lombok.ToString;
import org.yuanrong.Config;
import org.yuanrong.libruntime.generated.Libruntime.LanguageType;

/** A configuration in the form that {@code Runtime.init} takes. */
@Data
public class LibRuntimeConfig {
  private String functionSystemIpAddr;
  private int functionSystemPort;
  private String functionSystemRtServerIpAddr;
  private int functionSystemRtServerPort;
  private String dataSystemIpAddr;
  private int dataSystemPort;
  private boolean driver;
  private String jobId;
  private String runtimeId;
  private String functionUrn;
  private String logLevel;
  private String logDir;
  private int logFileSizeMax;
  private int logFileNumMax;
  private int logFlushInterval;
  private boolean logMerge;
  private String metaConfig;
  private int recycleTime;
  private int maxTaskInstanceNum;
  private int maxConcurrencyCreateNum;
  private boolean enableMetrics;
  private int threadPoolSize;
  private Map<LanguageType, String> functionIds;
  private List<String> loadPaths;
  private boolean enableMTLS;
  private String certificateFilePath;
  private String privateKeyPath;
  private String verifyFilePath;
  @ToString.Exclude private String privateKeyPaaswd;
  private String serverName;
  private int httpIocThreadsNum;
  private int httpIdleTime;
  private boolean inCluster;
  private int rpcTimeout;
  private String tenantId;
  private String ns = "";
  private Map<String, String> customEnvs;
  private List<String> codePath;
  private boolean enableDsEncrypt;
  private String dsPublicKeyContextPath;
  private String runtimePublicKeyContextPath;
  private String runtimePrivateKeyContextPath;
  private boolean enableFrontendTLS;

  /** Returns those settings that have an effect, with the default for a number that is 0. */
  public Config toConfig() {
    Config config =
        new Config(
            functionUrn,
            functionSystemIpAddr,
            functionSystemPort,
            dataSystemIpAddr,
            dataSystemPort,
            "",
            inCluster,
            driver);
    config.setTenantId(tenantId);
    config.setNs(ns);
    config.setCustomEnvs(customEnvs);
    config.setCodePath(codePath);
    config.setEnableMTLS(enableMTLS);
    config.setEnableFrontendTLS(enableFrontendTLS);
    config.setCertificateFilePath(certificateFilePath);
    config.setPrivateKeyPath(privateKeyPath);
    config.setVerifyFilePath(verifyFilePath);
    config.setPrivateKeyPaaswd(privateKeyPaaswd);
    config.setServerName(serverName);
    if (loadPaths != null) {
      config.getLoadPaths().addAll(loadPaths);
    }
    if (recycleTime != 0) {
      config.setRecycleTime(recycleTime);
    }
    if (maxTaskInstanceNum != 0) {
      config.setMaxTaskInstanceNum(maxTaskInstanceNum);
    }
    if (rpcTimeout != 0) {
      config.setRpcTimeout(rpcTimeout);
    }
    return config;
  }
}
