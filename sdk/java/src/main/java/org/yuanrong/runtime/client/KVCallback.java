package org.yuanrong.runtime.client;

/** Is told that a call of {@link KVManager} in the background has succeeded. */
public interface KVCallback {
  void onComplete();
}
