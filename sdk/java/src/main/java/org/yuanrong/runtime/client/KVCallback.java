package org.yuanrong.runtime.client;

/** Is notified when a background call of {@link KVManager} has succeeded. */
public interface KVCallback {
  void onComplete();
}
