package org.yuanrong;

import java.util.ArrayList;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import lombok.Data;
import lombok.NoArgsConstructor;
import lombok.ToString;
import org.yuanrong.errorcode.ErrorCode;
import org.yuanrong.errorcode.ModuleCode;
import org.yuanrong.exception.YRException;
import org.yuanrong.jni.YRAutoInitInfo;
import org.yuanrong.runtime.util.Constants;
import org.yuanrong.utils.SdkUtils;

/**
 * Which cluster a program joins, and where its workers find their code. With the defaults it joins
 * the node of this machine, or starts a temporary one.
 */
@Data
@NoArgsConstructor
public class Config {
  private static final String DEFAULT_URN =
      "sn:cn:yrk:default:function:0-defaultservice-java:$latest";
  private static final int DEFAULT_PORT = 31222;

  /**
   * Chooses the defaults of the program and its workers, such as "0.6"; if empty, {@code
   * YR_EDITION} does.
   */
  private String edition = "";

  /**
   * Prints here what the workers print, on all nodes. {@code YR.Finalize} waits for the last lines.
   */
  private boolean logToDriver;

  /** For tests: calls run on threads of this process, with no node. Values are still serialized. */
  private boolean localMode;

  /** The registered function whose code path and environment Java workers have. */
  private String functionURN = System.getenv().getOrDefault("YRFUNCID", DEFAULT_URN);

  private String cppFunctionURN = "sn:cn:yrk:default:function:0-defaultservice-cpp:$latest";
  private String goFunctionURN = "sn:cn:yrk:default:function:0-defaultservice-go:$latest";

  /** An IPv4 address; if it is empty, {@code YR.init} finds one and writes it here. */
  private String serverAddress = "";

  private int serverAddressPort = DEFAULT_PORT;
  private String dataSystemAddress = "";
  private int dataSystemAddressPort = DEFAULT_PORT;

  /** Jars and directories for workers. Their code is uploaded. */
  private ArrayList<String> loadPaths = new ArrayList<>();

  /** More jars and directories. {@code -Dyr.codePath=a,b} replaces this list. */
  private List<String> codePath;

  /** The environment of all workers of the job. */
  private Map<String, String> customEnvs = new HashMap<>();

  /** The namespace of named instances that are given none. */
  private String ns = "";

  private String tenantId = "";
  @ToString.Exclude private String iamAuthToken = "";
  private boolean isInCluster = true;
  private boolean isDriver = true;

  /** The session belongs to the thread that calls {@code YR.init}. */
  private boolean isThreadLocal;

  /** The session is one of several, chosen with {@code YR.setContext}. */
  private boolean enableSetContext;

  /** Seconds after which an idle worker of functions ends. */
  private int recycleTime = 10;

  /** How many workers the job's functions may have; -1 is no limit. */
  private int maxTaskInstanceNum = -1;

  private int maxConcurrencyCreateNum = 100;
  private int rpcTimeout = 1800;
  private int threadPoolSize;
  private int httpIocThreadsNum = Constants.DEFAULT_HTTP_IO_THREAD_CNT;
  private int httpIdleTime = Constants.DEFAULT_HTTP_IDLE_TIME;

  private boolean enableMTLS;
  private boolean enableFrontendTLS;
  private String certificateFilePath;
  private String privateKeyPath;
  private String verifyFilePath;
  @ToString.Exclude private String privateKeyPaaswd;
  private String serverName;
  private boolean enableDsAuth;
  private boolean enableDsEncrypt;
  private String dsPublicKeyContextPath = "";
  private String runtimePublicKeyContextPath = "";
  private String runtimePrivateKeyContextPath = "";

  private String logDir = System.getProperty("user.dir");
  private String logLevel = "";
  private int maxLogSizeMb;
  private int maxLogFileNum;
  private boolean enableMetrics = true;
  private boolean enableDisConvCallStack = true;

  public Config(
      String functionURN, String serverAddress, String dataSystemAddress, String cppFunctionURN) {
    this.functionURN = functionURN;
    this.serverAddress = serverAddress;
    this.dataSystemAddress = dataSystemAddress;
    this.cppFunctionURN = cppFunctionURN;
  }

  public Config(
      String functionURN,
      String serverAddress,
      String dataSystemAddress,
      String cppFunctionURN,
      boolean isInCluster) {
    this(functionURN, serverAddress, dataSystemAddress, cppFunctionURN);
    this.isInCluster = isInCluster;
  }

  public Config(
      String functionURN,
      String serverAddress,
      String dataSystemAddress,
      String cppFunctionURN,
      String goFunctionURN,
      boolean isInCluster) {
    this(functionURN, serverAddress, dataSystemAddress, cppFunctionURN, isInCluster);
    this.goFunctionURN = goFunctionURN;
  }

  public Config(
      String functionURN,
      String serverAddress,
      String dataSystemAddress,
      String cppFunctionURN,
      boolean isInCluster,
      boolean isDriver) {
    this(functionURN, serverAddress, dataSystemAddress, cppFunctionURN, isInCluster);
    this.isDriver = isDriver;
  }

  public Config(
      String functionURN,
      String serverAddress,
      String dataSystemAddress,
      String cppFunctionURN,
      String goFunctionURN,
      boolean isInCluster,
      boolean isDriver) {
    this(functionURN, serverAddress, dataSystemAddress, cppFunctionURN, goFunctionURN, isInCluster);
    this.isDriver = isDriver;
  }

  public Config(
      String functionURN,
      String serverAddress,
      int serverAddressPort,
      String dataSystemAddress,
      int dataSystemAddressPort,
      String cppFunctionURN,
      boolean isInCluster) {
    this(functionURN, serverAddress, dataSystemAddress, cppFunctionURN, isInCluster);
    this.serverAddressPort = serverAddressPort;
    this.dataSystemAddressPort = dataSystemAddressPort;
  }

  public Config(
      String functionURN,
      String serverAddress,
      int serverAddressPort,
      String dataSystemAddress,
      int dataSystemAddressPort,
      String cppFunctionURN,
      String goFunctionURN,
      boolean isInCluster) {
    this(
        functionURN,
        serverAddress,
        serverAddressPort,
        dataSystemAddress,
        dataSystemAddressPort,
        cppFunctionURN,
        isInCluster);
    this.goFunctionURN = goFunctionURN;
  }

  public Config(
      String functionURN,
      String serverAddress,
      int serverAddressPort,
      String dataSystemAddress,
      int dataSystemAddressPort,
      String cppFunctionURN,
      boolean isInCluster,
      boolean isDriver) {
    this(
        functionURN,
        serverAddress,
        serverAddressPort,
        dataSystemAddress,
        dataSystemAddressPort,
        cppFunctionURN,
        isInCluster);
    this.isDriver = isDriver;
  }

  public static Builder builder() {
    return new Builder();
  }

  public void setRpcTimeout(int rpcTimeout) {
    SdkUtils.validateNonNegative(rpcTimeout, "rpcTimeout");
    this.rpcTimeout = rpcTimeout;
  }

  public void setThreadPoolSize(int threadPoolSize) {
    SdkUtils.validateNonNegative(threadPoolSize, "threadPoolSize");
    this.threadPoolSize = threadPoolSize;
  }

  public void setMaxLogSizeMb(int maxLogSizeMb) {
    SdkUtils.validateNonNegative(maxLogSizeMb, "maxLogSizeMb");
    this.maxLogSizeMb = maxLogSizeMb;
  }

  public void setMaxLogFileNum(int maxLogFileNum) {
    SdkUtils.validateNonNegative(maxLogFileNum, "maxLogFileNum");
    this.maxLogFileNum = maxLogFileNum;
  }

  /**
   * Checks the URNs, the addresses and the recycle time.
   *
   * @throws YRException 4001, for the first that is invalid
   */
  public void checkParameter() throws YRException {
    checkUrn("cppFunctionURN", cppFunctionURN);
    checkUrn("goFunctionURN", goFunctionURN);
    checkAddress("serverAddress", serverAddress);
    checkAddress("dataSystemAddress", dataSystemAddress);
    checkUrn("functionURN", functionURN);
    if (recycleTime <= 0) {
      throw invalid("recycleTime", recycleTime, "a positive number of seconds");
    }
  }

  /** Returns the addresses as {@code host:port}; one that is not set is empty. */
  public YRAutoInitInfo buildClusterAccessInfo() {
    return new YRAutoInitInfo(
        join(serverAddress, serverAddressPort),
        join(dataSystemAddress, dataSystemAddressPort),
        isInCluster);
  }

  private static String join(String host, int port) {
    return host == null || host.isEmpty() ? "" : host + ":" + port;
  }

  private static void checkUrn(String name, String urn) throws YRException {
    if (urn != null && !urn.isEmpty() && !SdkUtils.checkURN(urn)) {
      throw invalid(name, urn, "of the form sn:cn:yrk:TENANT:function:NAME:VERSION");
    }
  }

  private static void checkAddress(String name, String address) throws YRException {
    if (!SdkUtils.checkIP(address)) {
      throw invalid(name, address, "an IPv4 address");
    }
  }

  private static YRException invalid(String name, Object value, String wanted) {
    return new YRException(
        ErrorCode.ERR_INCORRECT_INIT_USAGE,
        ModuleCode.RUNTIME,
        name + " is invalid: \"" + value + "\" is not " + wanted);
  }

  /**
   * Builds a {@link Config}. It ignores {@code YRFUNCID}, and has no default function for C++ and
   * Go.
   */
  public static class Builder {

    private final Config config = new Config(DEFAULT_URN, "", "", "", "", true);

    public Builder logToDriver(boolean logToDriver) {
      config.setLogToDriver(logToDriver);
      return this;
    }

    public Builder localMode(boolean localMode) {
      config.setLocalMode(localMode);
      return this;
    }

    public Builder edition(String edition) {
      config.setEdition(edition);
      return this;
    }

    public Builder functionURN(String functionURN) {
      config.setFunctionURN(functionURN);
      return this;
    }

    public Builder cppFunctionURN(String cppFunctionURN) {
      config.setCppFunctionURN(cppFunctionURN);
      return this;
    }

    public Builder goFunctionURN(String goFunctionURN) {
      config.setGoFunctionURN(goFunctionURN);
      return this;
    }

    public Builder serverAddress(String serverAddress) {
      config.setServerAddress(serverAddress);
      return this;
    }

    public Builder serverAddressPort(int serverAddressPort) {
      config.setServerAddressPort(serverAddressPort);
      return this;
    }

    public Builder dataSystemAddress(String dataSystemAddress) {
      config.setDataSystemAddress(dataSystemAddress);
      return this;
    }

    public Builder dataSystemAddressPort(int dataSystemAddressPort) {
      config.setDataSystemAddressPort(dataSystemAddressPort);
      return this;
    }

    public Builder iamAuthToken(String iamAuthToken) {
      config.setIamAuthToken(iamAuthToken);
      return this;
    }

    public Builder tenantId(String tenantId) {
      config.setTenantId(tenantId);
      return this;
    }

    public Builder isInCluster(boolean isInCluster) {
      config.setInCluster(isInCluster);
      return this;
    }

    public Builder isDriver(boolean isDriver) {
      config.setDriver(isDriver);
      return this;
    }

    public Builder isThreadLocal(boolean isThreadLocal) {
      config.setThreadLocal(isThreadLocal);
      return this;
    }

    public Builder enableSetContext(boolean enableSetContext) {
      config.setEnableSetContext(enableSetContext);
      return this;
    }

    public Builder ns(String ns) {
      config.setNs(ns);
      return this;
    }

    public Builder logDir(String logDir) {
      config.setLogDir(logDir);
      return this;
    }

    public Builder logLevel(String logLevel) {
      config.setLogLevel(logLevel);
      return this;
    }

    public Builder enableDisConvCallStack(boolean enableDisConvCallStack) {
      config.setEnableDisConvCallStack(enableDisConvCallStack);
      return this;
    }

    public Builder rpcTimeout(int rpcTimeout) {
      config.setRpcTimeout(rpcTimeout);
      return this;
    }

    public Builder codePath(List<String> codePath) {
      config.setCodePath(codePath);
      return this;
    }

    public Config build() {
      Config built = new Config();
      built.edition = config.edition;
      built.localMode = config.localMode;
      built.logToDriver = config.logToDriver;
      built.functionURN = config.functionURN;
      built.cppFunctionURN = config.cppFunctionURN;
      built.goFunctionURN = config.goFunctionURN;
      built.serverAddress = config.serverAddress;
      built.serverAddressPort = config.serverAddressPort;
      built.dataSystemAddress = config.dataSystemAddress;
      built.dataSystemAddressPort = config.dataSystemAddressPort;
      built.iamAuthToken = config.iamAuthToken;
      built.tenantId = config.tenantId;
      built.isInCluster = config.isInCluster;
      built.isDriver = config.isDriver;
      built.isThreadLocal = config.isThreadLocal;
      built.enableSetContext = config.enableSetContext;
      built.ns = config.ns;
      built.logDir = config.logDir;
      built.logLevel = config.logLevel;
      built.enableDisConvCallStack = config.enableDisConvCallStack;
      built.rpcTimeout = config.rpcTimeout;
      built.codePath = config.codePath;
      return built;
    }
  }
}
