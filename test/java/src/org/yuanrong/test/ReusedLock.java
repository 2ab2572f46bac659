package org.yuanrong.test;

import org.yuanrong.datasystem.ConnectOptions;
import org.yuanrong.datasystem.kv.KVClient;
import org.yuanrong.datasystem.kv.KeyLock;

/** Uses one lock in three blocks, and prints what becomes of each. */
public final class ReusedLock {
  private ReusedLock() {}

  public static void main(String[] args) {
    try (KVClient client = new KVClient(new ConnectOptions(args[0], Integer.parseInt(args[1])))) {
      KeyLock shared = client.lock("reused");
      for (int i = 0; i < 3; i++) {
        try (KeyLock lock = shared) {
          System.out.println("held: " + lock.isHeld());
        } catch (IllegalStateException e) {
          System.out.println("refused: " + e.getMessage());
        }
      }
    }
  }
}
