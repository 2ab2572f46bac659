package org.yuanrong;

import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import java.util.function.Supplier;
import lombok.Data;
import lombok.ToString;

/** A session's copy of its {@link Config}. */
@Data
public class ConfigManager {
  private static volatile Supplier<ConfigManager> lookup; // null before the first session

  private boolean initialized;
  private String functionURN;
  private String serverAddress;
  private int serverAddressPort;
  private String dataSystemAddress;
  private int dataSystemAddressPort;
  private String jobId;
  private String runtimeId;
  private String cppFunctionURN;
  private String goFunctionURN;
  private int recycleTime;
  private boolean inCluster;
  private int maxTaskInstanceNum;
  private boolean enableMetrics;
  private boolean enableMTLS;
  private String certificateFilePath;
  private String privateKeyPath;
  private String verifyFilePath;
  @ToString.Exclude private String privateKeyPaaswd;
  private String serverName;
  private String driverServerIP;
  private boolean driver;
  private int maxConcurrencyCreateNum;
  private List<String> codePath;
  private String logLevel;
  private String logDir;
  private String ns = "";
  private int logFileSizeMax;
  private int logFileNumMax;
  private boolean logMerge;
  private int threadPoolSize;
  private ArrayList<String> loadPaths;
  private int httpIocThreadsNum;
  private int httpIdleTime;
  private boolean enableDisConvCallStack;
  private int rpcTimeout;
  private String tenantId;
  private Map<String, String> customEnvs;
  private boolean enableDsEncrypt;
  private String dsPublicKeyContextPath;
  private String runtimePublicKeyContextPath;
  private String runtimePrivateKeyContextPath;
  private boolean enableFrontendTLS;

  /** Returns the configuration of this thread's session, or an empty configuration. */
  public static ConfigManager getInstance() {
    return lookup == null ? new ConfigManager() : lookup.get();
  }

  /** For the SDK: sets how {@link #getInstance} finds the configuration. */
  public static void setLookup(Supplier<ConfigManager> current) {
    lookup = current;
  }

  /** Takes the values of a configuration. */
  public void init(Config config) {
    initialized = true;
    functionURN = config.getFunctionURN();
    serverAddress = config.getServerAddress();
    serverAddressPort = config.getServerAddressPort();
    dataSystemAddress = config.getDataSystemAddress();
    dataSystemAddressPort = config.getDataSystemAddressPort();
    cppFunctionURN = config.getCppFunctionURN();
    goFunctionURN = config.getGoFunctionURN();
    recycleTime = config.getRecycleTime();
    inCluster = config.isInCluster();
    maxTaskInstanceNum = config.getMaxTaskInstanceNum();
    enableMetrics = config.isEnableMetrics();
    enableMTLS = config.isEnableMTLS();
    certificateFilePath = config.getCertificateFilePath();
    privateKeyPath = config.getPrivateKeyPath();
    verifyFilePath = config.getVerifyFilePath();
    privateKeyPaaswd = config.getPrivateKeyPaaswd();
    serverName = config.getServerName();
    driver = config.isDriver();
    maxConcurrencyCreateNum = config.getMaxConcurrencyCreateNum();
    codePath = config.getCodePath();
    logLevel = config.getLogLevel();
    logDir = config.getLogDir();
    ns = config.getNs();
    threadPoolSize = config.getThreadPoolSize();
    loadPaths = config.getLoadPaths();
    httpIocThreadsNum = config.getHttpIocThreadsNum();
    httpIdleTime = config.getHttpIdleTime();
    enableDisConvCallStack = config.isEnableDisConvCallStack();
    rpcTimeout = config.getRpcTimeout();
    tenantId = config.getTenantId();
    customEnvs = config.getCustomEnvs();
    enableDsEncrypt = config.isEnableDsEncrypt();
    dsPublicKeyContextPath = config.getDsPublicKeyContextPath();
    runtimePublicKeyContextPath = config.getRuntimePublicKeyContextPath();
    runtimePrivateKeyContextPath = config.getRuntimePrivateKeyContextPath();
    enableFrontendTLS = config.isEnableFrontendTLS();
    logFileSizeMax = config.getMaxLogSizeMb();
    logFileNumMax = config.getMaxLogFileNum();
    logMerge = config.isEnableSetContext();
  }

  /** Returns whether the program says where its workers find code. */
  public boolean hasCodePath() {
    return loadPaths != null && !loadPaths.isEmpty() || codePath != null && !codePath.isEmpty();
  }
}
