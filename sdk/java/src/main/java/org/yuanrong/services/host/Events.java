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

/** Queues a handler's events for the thread that sends them. The response is the last item. */
final class Events extends Stream implements Iterator<ByteBuffer> {
  private static final byte AN_EVENT = 1;
  private static final int AHEAD = 4; // events that may be written and not yet sent

  private final Semaphore capacity = new Semaphore(AHEAD);
  private final BlockingQueue<Supplier<ByteBuffer>> items = new ArrayBlockingQueue<>(AHEAD + 1);
  private boolean closed;
  private boolean responded; // the sending thread's

  @Override
  protected void send(byte[] json) throws YRException {
    byte[] item = ByteBuffer.allocate(1 + json.length).put(AN_EVENT).put(json).array();
    capacity.acquireUninterruptibly();
    synchronized (this) {
      if (closed) {
        capacity.release();
        throw Errors.of(ErrorCode.ERR_INNER_SYSTEM_ERROR, "nobody reads this stream any more");
      }
      items.add(() -> ByteBuffer.wrap(item));
    }
  }

  /** Makes later writes fail. */
  synchronized void abandon() {
    closed = true;
  }

  synchronized void end(Supplier<ByteBuffer> response) {
    closed = true;
    items.add(response);
  }

  @Override
  public boolean hasNext() {
    return !responded;
  }

  @Override
  public ByteBuffer next() {
    if (responded) {
      throw new NoSuchElementException();
    }
    try {
      ByteBuffer item = items.take().get();
      capacity.release();
      responded = item.get(0) != AN_EVENT;
      return item;
    } catch (InterruptedException e) {
      abandon();
      capacity.release();
      Thread.currentThread().interrupt();
      throw new IllegalStateException("the stream was cancelled", e);
    }
  }
}
