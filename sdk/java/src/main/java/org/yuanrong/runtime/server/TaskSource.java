package org.yuanrong.runtime.server;

import org.yuanrong.exception.YRException;
import org.yuanrong.jni.IncomingValue;
import org.yuanrong.jni.OutgoingValue;
import org.yuanrong.jni.Tasks;

/** Where a worker gets its tasks and keeps its state. The methods are those of {@link Tasks}. */
interface TaskSource {
  long next();

  int read(long task, byte[] name, IncomingValue arguments) throws YRException;

  void value(long task, int index, byte[] id, IncomingValue into) throws YRException;

  boolean wantsItems(long task);

  boolean give(long task, OutgoingValue item) throws YRException;

  void succeed(long task, OutgoingValue result) throws YRException;

  void fail(long task, int code, String text);

  void retire();

  void saveState(String instance, OutgoingValue state, long timeout) throws YRException;

  void loadState(String instance, IncomingValue into, long timeout) throws YRException;
}
