package org.yuanrong.services.runtime;

/** The context of the request that this thread handles. */
public class ContextHolder {
  protected static final ThreadLocal<Context> THREADLOCAL = new ThreadLocal<>();

  /** Returns null outside a handler. */
  public static Context getContext() {
    return THREADLOCAL.get();
  }
}
