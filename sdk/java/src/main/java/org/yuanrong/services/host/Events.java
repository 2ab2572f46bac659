package org.yuanrong.services.host;

import java.nio.ByteBuffer;
import java.util.Iterator;
import java.util.NoSuchElementException;
import java.util.concurrent.ArrayBlockingQueue;
import java.util.concurrent.BlockingQueue;
import java.util.concurrent.Semaphore;
import java.util.function.Supplier;
import org.yuanrong.errorcode.ErrorCode;
import org.yuanrong.exception.YRException;
import org.yuanrong.runtime.Errors;
import org.yuanrong.services.runtime.action.Stream;

/**
 * The events that a handler writes, on their way to the thread that sends them. Its answer is the
 * last item.
 */
final class Events extends Stream implements Iterator<ByteBuffer> {
  private static final byte AN_EVENT = 1;
  private static final int AHEAD = 4; // events that may be written and not yet sent

  private final Semaphore room = new Semaphore(AHEAD);
  private final BlockingQueue<Supplier<ByteBuffer>> items = new ArrayBlockingQueue<>(AHEAD + 1);
  private boolean closed;
  private boolean answered; // the sending thread's

  @Override
  protected void send(byte[] json) throws YRException {
    byte[] item = ByteBuffer.allocate(1 + json.length).put(AN_EVENT).put(json).array();
    room.acquireUninterruptibly();
    synchronized (this) {
      if (closed) {
        room.release();
        throw Errors.of(ErrorCode.ERR_INNER_SYSTEM_ERROR, "nobody reads this stream any more");
      }
      items.add(() -> ByteBuffer.wrap(item));
    }
  }

  /** Makes later writes fail. */
  synchronized void abandon() {
    closed = true;
  }

  synchronized void end(Supplier<ByteBuffer> answer) {
    closed = true;
    items.add(answer);
  }

  @Override
  public boolean hasNext() {
    return !answered;
  }

  @Override
  public ByteBuffer next() {
    if (answered) {
      throw new NoSuchElementException();
    }
    try {
      ByteBuffer item = items.take().get();
      room.release();
      answered = item.get(0) != AN_EVENT;
      return item;
    } catch (InterruptedException e) {
      abandon();
      room.release();
      Thread.currentThread().interrupt();
      throw new IllegalStateException("the stream was cancelled", e);
    }
  }
}
