package org.yuanrong.datasystem.kv;

import java.util.Map;
import java.util.concurrent.ConcurrentHashMap;
import java.util.concurrent.atomic.AtomicBoolean;
import org.yuanrong.jni.DataSystem;
import org.yuanrong.jni.EditionRules;
import org.yuanrong.jni.NativeObject;

/**
 * A lock that renews itself until it is closed. Any thread may use it. It is taken only once, so
 * call {@code lock} for each {@code try}: Java cannot take it again when a second one begins.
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

  private static final String REUSED =
      "this KeyLock was closed before, so a second try block with it has run without the lock;"
          + " call the client's lock() for each block, and close each KeyLock once";
  private static final AtomicBoolean WARNED = new AtomicBoolean();

  private final NativeObject lock;
  private final boolean refusesReuse;
  private final AtomicBoolean closed = new AtomicBoolean();

  KeyLock(KVClient client, NativeObject lock) {
    this.lock = lock;
    refusesReuse = client.refusesReusedLocks;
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
   * Releases the lock.
   *
   * @throws org.yuanrong.datasystem.LockLostException if it was lost before
   * @throws IllegalStateException if it was closed before; before edition 0.6, that is a warning
   */
  @Override
  public void close() {
    if (closed.getAndSet(true)) {
      reportReuse();
    }
    try {
      DataSystem.unlock(lock);
    } finally {
      OPEN.remove(lock);
    }
  }

  private void reportReuse() {
    if (refusesReuse) {
      throw new IllegalStateException(REUSED);
    }
    if (!WARNED.getAndSet(true)) {
      String advice = "In edition 0.6, that is an error (rule %s; see `yr edition`)";
      System.err.println(
          "yr: " + REUSED + ". " + String.format(advice, EditionRules.JAVA_LOCK_REUSE));
    }
  }
}
