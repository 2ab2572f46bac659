package org.yuanrong.runtime;

import java.util.concurrent.CompletableFuture;
import org.yuanrong.exception.YRException;
import org.yuanrong.jni.IncomingValue;
import org.yuanrong.jni.OutgoingValue;

/**
 * Keeps a session's objects and runs its calls: in a cluster, or in local mode. The methods are
 * those of {@code jni.Core} and {@code jni.Waiting}, except that no wait keeps the carrier of a
 * virtual thread. Not for programs.
 */
public interface Engine {
  String info(String name);

  boolean editionHas(String rule);

  void put(OutgoingValue value, byte[] id) throws YRException;

  void retain(byte[] id);

  void release(byte[] id);

  void get(byte[] id, long timeout, IncomingValue into) throws YRException;

  byte[] await(byte[] ids, int least, int flags, long timeout) throws YRException;

  /**
   * Returns a future of {@code READY} or {@code FAILED}, which is also the state when the session
   * ends. Its actions must not wait. Canceling it removes the watch.
   */
  CompletableFuture<Byte> watch(byte[] id, int flags) throws YRException;

  int define(String[] options) throws YRException;

  /** Unless the window is negative, it calls a generator. */
  void call(int target, byte[] method, OutgoingValue arguments, String trace, int window, byte[] id)
      throws YRException;

  void cancel(byte[] id) throws YRException;

  byte[] nextItem(byte[] generator, long timeout) throws YRException;

  void closeItems(byte[] generator);

  String create(String[] options, OutgoingValue arguments) throws YRException;

  int bind(String instance) throws YRException;

  String awaitInstance(String instance, long timeout) throws YRException;

  void kill(String instance, boolean wait, long timeout) throws YRException;

  void close();
}
