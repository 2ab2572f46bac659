package org.yuanrong.jni;

import org.yuanrong.exception.YRException;

/** Requests to the HTTP API of a session's node. */
public final class Http {
  private Http() {}

  /** Waits for the response's body. {@code headers} are lines that end in CRLF. */
  public static String post(long session, String path, String headers, String json)
      throws YRException {
    return request(session, "POST", path, headers, json, -1);
  }

  /** The same with any method, and a timeout in milliseconds; -1 is no limit. */
  public static native String request(
      long session, String method, String path, String headers, String json, long timeout)
      throws YRException;
}
