package org.yuanrong.datasystem.stream;

import org.yuanrong.datasystem.ConnectOptions;
import org.yuanrong.jni.DataSystem;
import org.yuanrong.jni.NativeObject;

/**
 * Streams: named queues in shared memory, of which every subscription gets every element. Safe for
 * concurrent use. Failures are thrown as {@code DataSystemException}.
 */
public class StreamClient implements AutoCloseable {
  private final NativeObject client;

  public StreamClient(String host, int port) {
    this(new ConnectOptions(host, port));
  }

  public StreamClient(ConnectOptions options) {
    this(options, false);
  }

  /**
   * Connects. Producers and consumers end with their daemon: their status is then 3009, or 3005 if
   * it should be reported.
   */
  public StreamClient(ConnectOptions options, boolean shouldReportWorkerLost) {
    client = DataSystem.connect(DataSystem.STREAM, options, shouldReportWorkerLost);
  }

  public Producer createProducer(String name) {
    return createProducer(name, 5);
  }

  public Producer createProducer(String name, long delayFlushMs) {
    return createProducer(name, delayFlushMs, 1 << 20);
  }

  public Producer createProducer(String name, long delayFlushMs, long pageSize) {
    return createProducer(name, delayFlushMs, pageSize, 1 << 30);
  }

  public Producer createProducer(String name, long delayFlushMs, long pageSize, long maxSize) {
    return createProducer(name, delayFlushMs, pageSize, maxSize, false);
  }

  public Producer createProducer(
      String name, long delayFlushMs, long pageSize, long maxSize, boolean autoCleanup) {
    return createProducer(name, delayFlushMs, pageSize, maxSize, autoCleanup, 0);
  }

  public Producer createProducer(
      String name,
      long delayFlushMs,
      long pageSize,
      long maxSize,
      boolean autoCleanup,
      long retain) {
    return createProducer(name, delayFlushMs, pageSize, maxSize, autoCleanup, retain, false);
  }

  public Producer createProducer(
      String name,
      long delayFlushMs,
      long pageSize,
      long maxSize,
      boolean autoCleanup,
      long retain,
      boolean encrypt) {
    return createProducer(name, delayFlushMs, pageSize, maxSize, autoCleanup, retain, encrypt, 0);
  }

  /**
   * Opens a producer, and makes the stream if it is new. All its producers give the same settings.
   *
   * @param delayFlushMs ignored: an element leaves within a millisecond
   * @param pageSize a multiple of 4 KiB, up to 16 MiB; 1 MiB by default
   * @param maxSize unacknowledged bytes that the stream holds; 1 GiB by default
   * @param autoCleanup delete the stream when its last producer and consumer have closed
   * @param retain keep all elements until so many consumers have subscribed, up to 16
   * @param reserveSize a multiple of the page size; 0 is one page
   */
  public Producer createProducer(
      String name,
      long delayFlushMs,
      long pageSize,
      long maxSize,
      boolean autoCleanup,
      long retain,
      boolean encrypt,
      long reserveSize) {
    return createProducer(
        name,
        delayFlushMs,
        pageSize,
        maxSize,
        autoCleanup,
        retain,
        encrypt,
        reserveSize,
        StreamStorage.MEMORY);
  }

  /** Opens a producer with the default settings, for a stream that may be kept on disk. */
  public Producer createProducer(String name, StreamStorage storage) {
    return createProducer(name, 5, 1 << 20, 1 << 30, false, 0, false, 0, storage);
  }

  /** Opens a producer with all settings. */
  public Producer createProducer(
      String name,
      long delayFlushMs,
      long pageSize,
      long maxSize,
      boolean autoCleanup,
      long retain,
      boolean encrypt,
      long reserveSize,
      StreamStorage storage) {
    int ordinal = DataSystem.given(storage, "StreamStorage").ordinal();
    return new ProducerImpl(
        DataSystem.createProducer(
            client, name, pageSize, maxSize, autoCleanup, retain, encrypt, reserveSize, ordinal));
  }

  public Consumer subscribe(String name, String subscription, SubscriptionType type) {
    return subscribe(name, subscription, type, false);
  }

  /**
   * Opens a consumer. With {@code autoAck} each receive acknowledges the elements of the previous
   * receive. From edition 0.5 on, a subscription of a durable stream is persistent.
   */
  public Consumer subscribe(
      String name, String subscription, SubscriptionType type, boolean autoAck) {
    int ordinal = DataSystem.given(type, "SubscriptionType").ordinal();
    return new ConsumerImpl(
        DataSystem.subscribe(client, name, subscription, ordinal, autoAck, DataSystem.BY_EDITION));
  }

  /**
   * Opens a consumer whose subscription keeps its elements after it is closed, until {@link
   * #deleteSubscription}.
   */
  public Consumer subscribePersistent(String name, String subscription, boolean autoAck) {
    int type = SubscriptionType.STREAM.ordinal();
    return new ConsumerImpl(
        DataSystem.subscribe(client, name, subscription, type, autoAck, DataSystem.PERSISTENT));
  }

  /** Opens a consumer whose subscription ends with it, unless that is persistent already. */
  public Consumer subscribeTransient(String name, String subscription, boolean autoAck) {
    int type = SubscriptionType.STREAM.ordinal();
    return new ConsumerImpl(
        DataSystem.subscribe(client, name, subscription, type, autoAck, DataSystem.TRANSIENT));
  }

  /** Deletes a subscription that has no consumer. */
  public void deleteSubscription(String name, String subscription) {
    DataSystem.deleteSubscription(client, name, subscription);
  }

  /** Returns on how many nodes a stream has producers. */
  public long queryGlobalProducerNum(String name) {
    return DataSystem.countEndpoints(client, name, true);
  }

  public long queryGlobalConsumerNum(String name) {
    return DataSystem.countEndpoints(client, name, false);
  }

  /** Deletes a stream that nobody has open. */
  public void deleteStream(String name) {
    DataSystem.deleteStream(client, name);
  }

  public void updateToken(byte[] token) {
    DataSystem.updateToken(DataSystem.STREAM, client, token);
  }

  public void updateAkSk(String accessKey, byte[] secretKey) {
    DataSystem.updateAkSk(DataSystem.STREAM, client, accessKey, secretKey);
  }

  /** Also closes this client's producers and consumers. */
  @Override
  public void close() {
    client.release(() -> DataSystem.shutDown(DataSystem.STREAM, client));
  }
}
