package org.yuanrong.runtime.config;

/** Which session a thread uses. */
public class RuntimeContext {
  /** The key of this thread's session; the global session's key is empty. */
  public static final ThreadLocal<String> RUNTIME_CONTEXT =
      new ThreadLocal<String>() {
        @Override
        protected String initialValue() {
          return "";
        }
      };

  /** The ID of this worker; empty in a driver. */
  public static String runtimeId = "";
}
