package org.yuanrong.datasystem;

import org.yuanrong.jni.DataSystem;

/** The per-thread context of calls. */
public class Context {
  /**
   * Marks this thread's errors: up to 255 letters, digits and punctuation marks other than the
   * vertical bar.
   */
  public static void setTraceId(String traceId) {
    DataSystem.setTraceId(traceId);
  }
}
