package org.yuanrong.datasystem.kv;

import java.util.Map;
import java.util.concurrent.ConcurrentHashMap;
import org.yuanrong.jni.DataSystem;
import org.yuanrong.jni.NativeObject;

/**
 * A lock that renews itself until it is closed. Any thread may use it.
 *
 * <pre>{@code
 * try (KeyLock lock = client.lock("report")) {
 *   store.write(report, lock.fence());
 * }
 * }</pre>
 */
public final class KeyLock implements AutoCloseable {
  // The garbage collector must end neither a lock that is open nor its client.
  private static final Map<NativeObject, KVClient> OPEN = new ConcurrentHashMap<>();

  private final NativeObject lock;

  KeyLock(KVClient client, NativeObject lock) {
    this.lock = lock;
    OPEN.put(lock, client);
  }

  /** Returns a number that is greater than that of every earlier holder of the key. */
  public long fence() {
    return DataSystem.lockFence(lock);
  }

  /**
   * Returns whether the lock is neither lost nor closed. This sends no request, and false is final.
   */
  public boolean isHeld() {
    return DataSystem.lockHeld(lock);
  }

  /** Runs an action once, on a new thread, if the lock is or was lost before it is closed. */
  public void onLost(Runnable action) {
    DataSystem.given(action, "the action");
    Runnable watch =
        () -> {
          if (DataSystem.awaitLockLoss(lock)) {
            action.run();
          }
        };
    Thread thread = new Thread(watch, "yr-lock");
    thread.setDaemon(true);
    thread.start();
  }

  /**
   * Releases the lock. A second call does nothing.
   *
   * @throws org.yuanrong.datasystem.LockLostException if it was lost before
   */
  @Override
  public void close() {
    try {
      DataSystem.unlock(lock);
    } finally {
      OPEN.remove(lock);
    }
  }
}
