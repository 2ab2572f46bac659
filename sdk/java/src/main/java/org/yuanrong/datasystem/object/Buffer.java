package org.yuanrong.datasystem.object;

import java.nio.ByteBuffer;
import java.util.List;

/**
 * The memory of one object. Others see what is written only after the next {@code publish} or
 * {@code seal}.
 *
 * <p>Latches are advisory readers-writer locks that belong to the thread that took them. For an
 * object of 500 KiB or more they apply to all clients, and otherwise only to this buffer. Without a
 * timeout they wait for 60 seconds.
 */
public interface Buffer extends AutoCloseable {
  long getSize();

  /**
   * Returns the bytes in place, read-only. They stay while the result is reachable, also after
   * {@code close}.
   */
  ByteBuffer immutableData();

  /** Returns the bytes, to be written. An object from {@code get} is copied first. */
  ByteBuffer mutableData();

  /** Writes the bytes from 0 to the limit at the beginning of the object. */
  void memoryCopy(ByteBuffer source);

  void publish();

  /**
   * Binds the key to the bytes as they are now. The nested objects live at least as long as this
   * one.
   */
  void publish(List<String> nestedKeys);

  void seal();

  /** Publishes for the last time: later writes of the key fail with status 2000. */
  void seal(List<String> nestedKeys);

  /** Withdraws the published object. */
  void invalidateBuffer();

  void wLatch();

  void wLatch(int timeoutSec);

  void rLatch();

  void rLatch(int timeoutSec);

  void unWLatch();

  void unRLatch();

  @Override
  void close();
}
