package org.yuanrong.test;

import java.util.Scanner;
import org.yuanrong.datasystem.ConnectOptions;
import org.yuanrong.datasystem.DataSystemException;
import org.yuanrong.datasystem.WriteMode;
import org.yuanrong.datasystem.kv.KVClient;
import org.yuanrong.datasystem.kv.PendingIncrementException;
import org.yuanrong.datasystem.kv.SetParam;

/** Adds each number of its input to a counter, and prints the sum or the status. */
public final class Failover {
  private Failover() {}

  private static long settle(PendingIncrementException pending) {
    try {
      return pending.retry();
    } catch (PendingIncrementException again) {
      return again.retry();
    }
  }

  public static void main(String[] args) {
    ConnectOptions options = new ConnectOptions(args[0], Integer.parseInt(args[1]));
    options.setEnableCrossNodeConnection(true);
    options.setEdition("0.4"); // so that the program itself repeats increments
    options.setConnectTimeout(30_000);
    SetParam durable = new SetParam();
    durable.setWriteMode(WriteMode.WRITE_THROUGH_L2_CACHE);
    try (KVClient client = new KVClient(options);
        Scanner amounts = new Scanner(System.in)) {
      while (amounts.hasNextLong()) {
        try {
          System.out.println(client.increment("counter", amounts.nextLong(), durable));
        } catch (PendingIncrementException e) {
          System.out.println(settle(e));
        } catch (DataSystemException e) {
          System.out.println("status " + e.getErrorCode());
        }
      }
    }
  }
}
