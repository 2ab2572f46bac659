package org.yuanrong.services.session;

import com.google.gson.JsonObject;
import java.util.List;
import org.yuanrong.exception.YRException;

/**
 * The state that the requests of one session share. They run one after the other, unless one waits.
 */
public interface SessionObj {
  String getID();

  /** Returns the session's history; the list cannot be changed. */
  List<String> getHistories();

  /** Replaces the history; null is the empty list. It is on disk before the response is sent. */
  void setHistories(List<String> histories) throws YRException;

  /**
   * Waits for {@link #notify(JsonObject)}; other requests of the session run meanwhile.
   *
   * @param timeoutMs negative for no limit
   * @return the message, or null after the timeout
   * @throws YRException 5002 if the session is interrupted, 1001 if the thread is, 5003 if another
   *     request waits already
   */
  JsonObject waitForNotify(long timeoutMs) throws YRException;

  /**
   * Wakes the request that waits.
   *
   * @throws YRException 1001 for null, 3003 if none waits
   */
  void notify(JsonObject message) throws YRException;

  /** Returns whether the running requests were asked to stop. */
  boolean isInterrupted() throws YRException;

  /** The same as {@link #isInterrupted}. */
  default boolean getInterrupted() throws YRException {
    return isInterrupted();
  }
}
