package org.yuanrong.jni;

import java.nio.ByteBuffer;
import java.util.ArrayList;
import java.util.List;

/**
 * Producers and consumers, of a session or of a stream client, in the manner of {@link DataSystem}.
 * Not for programs.
 */
public final class Endpoints {
  static {
    LoadUtil.loadLibrary();
  }

  private Endpoints() {}

  /** Makes the element class of an interface. */
  public interface ElementFactory<E> {
    E make(long id, ByteBuffer buffer);
  }

  /** Returns the count for {@link #receive} when a program expects so many elements. */
  public static int expected(long expectNum) {
    if (expectNum < 1 || expectNum > 0xffffffffL) {
      throw DataSystem.invalid("expectNum is 1 to 4294967295, not " + expectNum);
    }
    return (int) expectNum;
  }

  /**
   * Receives {@code count} elements, or with 0 all that are there. Large ones are not copied if
   * {@code direct}.
   */
  public static <E> List<E> receive(
      NativeObject consumer, int count, int timeoutMs, boolean direct, ElementFactory<E> factory) {
    if (timeoutMs < 0) {
      throw DataSystem.invalid("a timeout is at least 0 ms, not " + timeoutMs);
    }
    long[] firstId = new long[1];
    Object[] taken = take(consumer, count, timeoutMs, direct, firstId);
    List<E> elements = new ArrayList<>(taken.length);
    for (int i = 0; i < taken.length; i++) {
      elements.add(factory.make(firstId[0] + i, Views.wrap(taken[i])));
    }
    return elements;
  }

  private static native Object[] take(
      NativeObject consumer, int count, int timeoutMs, boolean direct, long[] firstId);

  public static native long openProducer(
      long session,
      String stream,
      long pageSize,
      long maxSize,
      long reserve,
      long retain,
      int mode,
      boolean cleanUp,
      boolean encrypt,
      int storage);

  public static native long openConsumer(
      long session, String stream, String subscription, boolean autoAck, int persistence);

  public static native long count(long session, String stream, boolean producers);

  public static native void delete(long session, String stream);

  public static native void deleteSubscription(long session, String stream, String subscription);

  public static native void send(NativeObject producer, Object bytes, int size);

  public static native void sendWithin(
      NativeObject producer, Object bytes, int size, int timeoutMs);

  public static native void flush(NativeObject producer);

  public static native void closeProducer(NativeObject producer);

  public static native void ack(NativeObject consumer, long id);

  /** Returns the total of elements, and those not acknowledged. */
  public static native long[] statistics(NativeObject consumer);

  public static native void closeConsumer(NativeObject consumer);
}
