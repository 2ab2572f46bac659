package org.yuanrong.test;

import java.nio.ByteBuffer;
import java.util.Scanner;
import org.yuanrong.datasystem.ConnectOptions;
import org.yuanrong.datasystem.kv.KVClient;
import org.yuanrong.datasystem.kv.PendingWriteException;

/** Makes a conditional write while the daemon is paused, and repeats it on the next daemon. */
public final class RepeatedWrite {
  private RepeatedWrite() {}

  private static ByteBuffer value(int number) {
    return ByteBuffer.wrap(new byte[] {(byte) number});
  }

  public static void main(String[] args) {
    ConnectOptions options = new ConnectOptions(args[0], Integer.parseInt(args[1]));
    options.setEdition("0.4"); // so that the program itself repeats the write
    try (KVClient client = new KVClient(options);
        Scanner steps = new Scanner(System.in)) {
      System.out.println(client.setIfAbsent("repeated", value(1)));
      steps.nextLine();
      try {
        System.out.println(client.compareAndSet("repeated", value(1), value(2)));
      } catch (PendingWriteException pending) {
        System.out.println("pending");
        System.out.println(pending.retry() + " " + pending.retry());
      }
    }
  }
}
