package org.yuanrong.services.runtime.action;

import static java.nio.charset.StandardCharsets.UTF_8;

import com.google.gson.JsonObject;
import lombok.Setter;
import org.yuanrong.exception.YRException;
import org.yuanrong.runtime.Errors;

/** The server-sent events of one response. */
@Setter
public class Stream {
  /** Bytes of one event, as JSON. */
  private int maxWriteSize = 4 << 20;

  private String requestId = "";
  private String instanceId = "";

  /**
   * Sends an event, waiting while the client is behind.
   *
   * @throws IllegalArgumentException if it is too large
   * @throws YRException 1001 if the request did not ask for events, 3003 if the client has gone
   */
  public void write(JsonObject event) throws YRException {
    byte[] json = String.valueOf(event).getBytes(UTF_8);
    if (json.length > maxWriteSize) {
      throw new IllegalArgumentException(
          "an event of " + json.length + " bytes, at most " + maxWriteSize + " are allowed");
    }
    send(json);
  }

  /** Overridden for requests that ask for events. */
  protected void send(byte[] json) throws YRException {
    throw Errors.invalid("the request asked for no events (Accept: text/event-stream)");
  }
}
