package org.yuanrong.jni;

import org.yuanrong.exception.YRException;

/** Requests to the HTTP API of a session's node. */
public final class Http {
  private Http() {}

  /** Waits for the response's body. {@code headers} are lines that end in CRLF. */
  public static native String post(long session, String path, String headers, String json)
      throws YRException;
}
