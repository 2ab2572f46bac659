package org.yuanrong.services.host;

import static java.nio.charset.StandardCharsets.UTF_8;

import com.google.gson.JsonObject;
import java.util.Arrays;
import java.util.List;
import java.util.Map;
import java.util.concurrent.Semaphore;
import org.yuanrong.exception.YRException;
import org.yuanrong.runtime.Errors;
import org.yuanrong.services.runtime.utils.Json;
import org.yuanrong.services.session.ManagedSessionObj;

/** A session in the instance that it is pinned to: its requests run one at a time. */
final class PinnedSession extends ManagedSessionObj {
  private static final int MAX_HISTORIES = 6 << 20; // bytes of JSON

  private final Semaphore turn = new Semaphore(1, true);
  private int requests;
  private int changes;

  /** {@code histories} is JSON, or empty. */
  PinnedSession(String id, String histories) {
    super(
        id,
        histories.isEmpty() ? null : Arrays.asList(Json.GSON.fromJson(histories, String[].class)));
  }

  /** Acquires the session's lock. The result is for {@link #leave}. */
  int enter() {
    synchronized (this) {
      requests++;
    }
    turn.acquireUninterruptibly();
    synchronized (this) {
      return changes;
    }
  }

  /** Adds the histories to the report if they were set meanwhile. */
  synchronized void leave(int changesBefore, Map<String, Object> report) {
    turn.release();
    if (--requests == 0) {
      setInterrupted(false);
    }
    if (changes != changesBefore) {
      report.put("change", changes);
      report.put("histories", Json.GSON.toJson(getHistories()));
    }
  }

  /** The interrupt lasts until no request of the session runs. */
  synchronized void interrupt() {
    setInterrupted(requests > 0);
  }

  @Override
  public synchronized void setHistories(List<String> histories) throws YRException {
    int size = Json.GSON.toJson(histories).getBytes(UTF_8).length;
    if (size > MAX_HISTORIES) {
      throw Errors.invalid(
          "histories of " + size + " bytes as JSON, at most " + MAX_HISTORIES + " are possible");
    }
    super.setHistories(histories);
    changes++;
  }

  @Override
  public JsonObject waitForNotify(long timeoutMs) throws YRException {
    try {
      synchronized (this) { // so that the next lock holder finds this request waiting
        turn.release();
        return super.waitForNotify(timeoutMs);
      }
    } finally {
      turn.acquireUninterruptibly();
    }
  }
}
