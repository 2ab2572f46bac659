package org.yuanrong.test;

import java.nio.ByteBuffer;
import java.nio.charset.StandardCharsets;
import org.yuanrong.Config;
import org.yuanrong.CreateParam;
import org.yuanrong.WriteMode;
import org.yuanrong.api.YR;
import org.yuanrong.datasystem.ConnectOptions;
import org.yuanrong.datasystem.DataSystemException;
import org.yuanrong.datasystem.kv.KVClient;

/**
 * The program of test_java_data.py that asks for protection, and tries each argument as the secret
 * key.
 */
public final class Protection {
  private Protection() {}

  public static void main(String[] secrets) throws Exception {
    System.setErr(System.out);
    Config config = new Config();
    config.setEnableDsAuth(true);
    YR.init(config);
    YR.put(7, CreateParam.builder().writeMode(WriteMode.WRITE_THROUGH_L2_CACHE).build());
    for (String secret : secrets) {
      ConnectOptions options = new ConnectOptions("127.0.0.1", config.getServerAddressPort());
      options.setServerPublicKey("curve");
      options.setAkSkAuth("ak", secret.getBytes(StandardCharsets.UTF_8), "");
      try (KVClient client = new KVClient(options)) {
        client.set("guarded", ByteBuffer.allocate(1));
        System.out.println(secret + ": admitted");
      } catch (DataSystemException e) {
        System.out.println(secret + ": " + e.getMessage());
      }
    }
    YR.Finalize();
  }
}
