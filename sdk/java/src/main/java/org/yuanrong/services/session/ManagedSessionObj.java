package org.yuanrong.services.session;

import com.google.gson.JsonObject;
import com.google.gson.JsonParseException;
import java.util.ArrayList;
import java.util.Collections;
import java.util.List;
import java.util.concurrent.TimeUnit;
import org.yuanrong.errorcode.ErrorCode;
import org.yuanrong.exception.YRException;
import org.yuanrong.runtime.Errors;
import org.yuanrong.services.runtime.utils.Json;

/** A session in memory. Safe for concurrent use. */
public class ManagedSessionObj implements SessionObj {
  private final String id;
  private volatile List<String> histories;
  private boolean waiting;
  private boolean interrupted;
  private JsonObject message;

  public ManagedSessionObj(String id, List<String> histories) {
    this.id = id == null ? "" : id;
    this.histories = frozen(histories);
  }

  /**
   * Reads an object with {@code sessionID} and {@code histories}; anything else gives an empty
   * session.
   */
  public static ManagedSessionObj fromJson(String json) {
    Stored stored;
    try {
      stored = Json.GSON.fromJson(json, Stored.class);
    } catch (JsonParseException e) {
      stored = null;
    }
    return stored == null
        ? new ManagedSessionObj("", null)
        : new ManagedSessionObj(stored.sessionID, stored.histories);
  }

  @Override
  public String getID() {
    return id;
  }

  @Override
  public List<String> getHistories() {
    return histories;
  }

  @Override
  public void setHistories(List<String> histories) throws YRException {
    this.histories = frozen(histories);
  }

  @Override
  public synchronized JsonObject waitForNotify(long timeoutMs) throws YRException {
    if (waiting) {
      throw Errors.of(
          ErrorCode.ERR_SESSION_NOT_WAITING, "somebody waits in session " + id + " already");
    }
    waiting = true;
    try {
      long limit = timeoutMs < 0 ? Long.MAX_VALUE : TimeUnit.MILLISECONDS.toNanos(timeoutMs);
      long begun = System.nanoTime();
      for (long left = limit;
          left > 0 && message == null && !interrupted;
          left = limit - (System.nanoTime() - begun)) {
        TimeUnit.NANOSECONDS.timedWait(this, left);
      }
      if (interrupted) {
        throw Errors.of(ErrorCode.ERR_SESSION_INTERRUPTED, "session " + id + " was interrupted");
      }
      return message;
    } catch (InterruptedException e) {
      Thread.currentThread().interrupt();
      throw Errors.invalid("the thread that waits in session " + id + " was interrupted");
    } finally {
      waiting = false;
      message = null;
    }
  }

  @Override
  public synchronized void notify(JsonObject message) throws YRException {
    if (message == null) {
      throw Errors.invalid("a session cannot be notified with null");
    }
    if (!waiting || this.message != null) {
      throw Errors.of(ErrorCode.ERR_INNER_SYSTEM_ERROR, "session " + id + " is not waiting (5003)");
    }
    this.message = message;
    notifyAll();
  }

  @Override
  public synchronized boolean isInterrupted() throws YRException {
    return interrupted;
  }

  /** While this is set, every wait ends with 5002. */
  protected synchronized void setInterrupted(boolean interrupted) {
    this.interrupted = interrupted;
    notifyAll();
  }

  private static List<String> frozen(List<String> list) {
    return list == null
        ? Collections.emptyList()
        : Collections.unmodifiableList(new ArrayList<>(list));
  }

  private static final class Stored {
    String sessionID;
    List<String> histories;
  }
}
