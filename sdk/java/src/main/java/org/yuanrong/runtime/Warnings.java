package org.yuanrong.runtime;

import java.util.Set;
import java.util.concurrent.ConcurrentHashMap;
import org.yuanrong.Config;
import org.yuanrong.CreateParam;
import org.yuanrong.WriteMode;
import org.yuanrong.datasystem.ConnectOptions;

/**
 * Warns once of each option that promises protection or durability and gives none. Not for
 * programs.
 */
public final class Warnings {
  private static final String USE_TLS =
      "only TLS encrypts what nodes send to each other; start them with values.fs.tls.enable=true";
  private static final Set<String> WARNED = ConcurrentHashMap.newKeySet();

  private Warnings() {}

  /** Checks the options of a driver. */
  public static void check(Config config) {
    if (config.isEnableDsAuth()) {
      noEffect(
          "enableDsAuth",
          "start the node with tenant_access_key and tenant_secret_key, and its data clients must"
              + " show them");
    }
    if (config.isEnableDsEncrypt()) {
      noEffect("enableDsEncrypt", USE_TLS);
    }
    checkKey("dsPublicKeyContextPath", config.getDsPublicKeyContextPath());
    checkKey("runtimePublicKeyContextPath", config.getRuntimePublicKeyContextPath());
    checkKey("runtimePrivateKeyContextPath", config.getRuntimePrivateKeyContextPath());
  }

  /** Checks the options of a data client. */
  public static void check(ConnectOptions options) {
    checkKey("clientPublicKey", options.getClientPublicKey());
    checkKey("serverPublicKey", options.getServerPublicKey());
    if (options.getClientPrivateKey() != null && options.getClientPrivateKey().length > 0) {
      noEffect("clientPrivateKey", USE_TLS);
    }
  }

  /** Checks the options of an object, which may be null. */
  public static void check(CreateParam param) {
    WriteMode mode = param == null ? null : param.getWriteMode();
    if (mode == WriteMode.WRITE_THROUGH_L2_CACHE
        || mode == WriteMode.WRITE_BACK_L2_CACHE
        || mode == WriteMode.REPLICATED
        || mode == WriteMode.DURABLE) {
      noEffect(
          "CreateParam.writeMode",
          "objects end with their node; set a key with SetParam.writeMode");
    }
  }

  private static void checkKey(String option, String key) {
    if (key != null && !key.isEmpty()) {
      noEffect(option, USE_TLS);
    }
  }

  private static void noEffect(String option, String instead) {
    if (WARNED.add(option)) {
      System.err.println("yr: " + option + " has no effect: " + instead);
    }
  }
}
