package org.yuanrong.runtime;

import java.nio.file.Paths;
import java.util.ArrayList;
import java.util.Arrays;
import java.util.List;
import org.yuanrong.Config;
import org.yuanrong.exception.YRException;
import org.yuanrong.jni.Core;
import org.yuanrong.jni.Waiting;

/** Connects a program as its {@link Config} says. Its caller has the lock of {@link Session}. */
final class Driver {
  private static final int MAX_RECYCLE_SEC = 3000;
  private static final int MAX_WORKERS = 65536;

  // The configuration that discovery last filled in, and the address that it found. Reusing that
  // configuration repeats the discovery, because the cluster may have been temporary.
  private static Config completed;
  private static String completedWith;

  private Driver() {}

  static long connect(Config config) throws YRException {
    String codePath = System.getProperty("yr.codePath", "").trim();
    if (!codePath.isEmpty()) {
      config.setCodePath(new ArrayList<>(Arrays.asList(codePath.split("\\s*,\\s*"))));
    }
    String address = config.buildClusterAccessInfo().getServerAddr();
    if (config == completed && address.equals(completedWith)) {
      address = "";
    }
    boolean search = config.isDriver() && (address.isEmpty() || address.contains("://"));
    (search ? withoutAddresses(config) : config).checkParameter();
    checkLimits(config);
    long session = Core.open(settings(config).add("address", address).toArray());
    if (search) {
      complete(config, session);
      completed = address.isEmpty() ? config : null;
      completedWith = config.buildClusterAccessInfo().getServerAddr();
    }
    if (config.isLogToDriver()) {
      printOutput(session);
    }
    return session;
  }

  private static void printOutput(long session) throws YRException {
    try {
      Waiting.openOutput(session);
    } catch (YRException e) {
      Core.close(session);
      throw Errors.in("logToDriver cannot follow the workers' output", e);
    }
    Waits.daemon("yr-output", () -> Waiting.followOutput(session)).start();
  }

  private static Config withoutAddresses(Config config) {
    Config rest =
        new Config(
            config.getFunctionURN(),
            "*.*.*.*",
            "*.*.*.*",
            config.getCppFunctionURN(),
            config.getGoFunctionURN(),
            true);
    rest.setRecycleTime(config.getRecycleTime());
    return rest;
  }

  private static void checkLimits(Config config) throws YRException {
    checkRange("recycleTime", config.getRecycleTime(), MAX_RECYCLE_SEC);
    checkRange("maxConcurrencyCreateNum", config.getMaxConcurrencyCreateNum(), Integer.MAX_VALUE);
    if (config.getMaxTaskInstanceNum() != -1) {
      checkRange("maxTaskInstanceNum", config.getMaxTaskInstanceNum(), MAX_WORKERS);
    }
    List<String> keys =
        Arrays.asList(
            config.getDsPublicKeyContextPath(),
            config.getRuntimePublicKeyContextPath(),
            config.getRuntimePrivateKeyContextPath());
    if (config.isEnableDsEncrypt() && (keys.contains("") || keys.contains(null))) {
      throw Errors.invalid("enableDsEncrypt needs the paths of all three keys");
    }
    Warnings.check(config);
  }

  private static void checkRange(String name, int value, int max) throws YRException {
    if (value < 1 || value > max) {
      throw Errors.invalid(name + " is invalid: " + value + " is not from 1 to " + max);
    }
  }

  private static Settings settings(Config config) {
    Settings settings =
        new Settings()
            .add("language", "java")
            .add("language_version", System.getProperty("java.version"))
            .add("interpreter", Paths.get(System.getProperty("java.home"), "bin", "java"))
            .add("command", System.getProperty("sun.java.command", "java").split(" ", 2)[0])
            .add("edition", config.getEdition())
            .add("tenant", config.getTenantId())
            .add("namespace", config.getNs())
            .add("token", config.getIamAuthToken())
            .add("recycle_ms", config.getRecycleTime() * 1000L)
            .add("max_workers", Math.max(0, config.getMaxTaskInstanceNum()))
            .addEach(
                "code_path", ClassPath.withManifests(ClassPath.absolute(config.getLoadPaths())))
            .addEach("code_path", ClassPath.withManifests(ClassPath.absolute(config.getCodePath())))
            .put("env." + ClassPath.SDK_VARIABLE, ClassPath.ofSdk())
            .addAll("env.", config.getCustomEnvs());
    if (config.isEnableMTLS() || config.isEnableFrontendTLS()) {
      settings
          .add("tls", true)
          .add("tls.authorities", config.getVerifyFilePath())
          .add("tls.certificate", config.getCertificateFilePath())
          .add("tls.key", config.getPrivateKeyPath())
          .add("tls.password", config.getPrivateKeyPaaswd())
          .add("tls.server_name", config.getServerName());
    }
    return settings;
  }

  /** Writes back the discovered address. One port serves functions and data. */
  private static void complete(Config config, long session) {
    String address = Core.info(session, "address");
    int colon = address.lastIndexOf(':');
    if (colon < 0) {
      return;
    }
    config.setServerAddress(address.substring(0, colon));
    config.setServerAddressPort(Integer.parseInt(address.substring(colon + 1)));
    config.setDataSystemAddress(config.getServerAddress());
    config.setDataSystemAddressPort(config.getServerAddressPort());
    if (Boolean.parseBoolean(Core.info(session, "remote"))) {
      config.setInCluster(false);
    }
  }
}
