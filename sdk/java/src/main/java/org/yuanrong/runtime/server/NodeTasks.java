package org.yuanrong.runtime.server;

import lombok.RequiredArgsConstructor;
import org.yuanrong.exception.YRException;
import org.yuanrong.jni.IncomingValue;
import org.yuanrong.jni.OutgoingValue;
import org.yuanrong.jni.Tasks;

/** The tasks of a worker that a node has started. */
@RequiredArgsConstructor
final class NodeTasks implements TaskSource {
  private final long session;

  @Override
  public long next() {
    return Tasks.next(session);
  }

  @Override
  public int read(long task, byte[] name, IncomingValue arguments) throws YRException {
    return Tasks.read(task, name, arguments);
  }

  @Override
  public void value(long task, int index, byte[] id, IncomingValue into) throws YRException {
    Tasks.value(session, task, index, id, into);
  }

  @Override
  public boolean wantsItems(long task) {
    return Tasks.wantsItems(task);
  }

  @Override
  public boolean give(long task, OutgoingValue item) throws YRException {
    return Tasks.give(session, task, item);
  }

  @Override
  public void succeed(long task, OutgoingValue result) throws YRException {
    Tasks.succeed(session, task, result);
  }

  @Override
  public void fail(long task, int code, String text) {
    Tasks.fail(session, task, code, text);
  }

  @Override
  public void retire() {
    Tasks.retire(session);
  }

  @Override
  public void saveState(String instance, OutgoingValue state, long timeout) throws YRException {
    Tasks.saveState(session, instance, state, timeout);
  }

  @Override
  public void loadState(String instance, IncomingValue into, long timeout) throws YRException {
    Tasks.loadState(session, instance, into, timeout);
  }
}
