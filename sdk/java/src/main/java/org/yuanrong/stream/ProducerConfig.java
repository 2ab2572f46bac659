package org.yuanrong.stream;

import java.util.HashMap;
import java.util.Map;
import lombok.Data;
import lombok.experimental.Accessors;

/** The settings of a stream. All of its producers must use the same settings. */
@Data
@Accessors(chain = true)
public class ProducerConfig {
  /** Ignored: an element leaves within a millisecond. */
  private long delayFlushTimeMs = 5;

  /** A multiple of 4 KiB, up to 16 MiB. */
  private long pageSizeByte = 1 << 20;

  /** Unacknowledged bytes that the stream holds; 64 KiB and two pages at least. */
  private long maxStreamSize = 100 << 20;

  /** Deletes the stream when its last producer and consumer have closed. */
  private boolean autoCleanup;

  private boolean encryptStream;

  /** Keeps all elements until so many consumers have subscribed. */
  private long retainForNumConsumers;

  /** A multiple of the page size; 0 is one page. */
  private long reserveSize;

  /**
   * {@code STREAM_MODE}: MPMC, MPSC or SPSC. {@code durable}: true keeps the elements on disk.
   * {@code replicated}: true keeps them on the disks of the masters.
   */
  private Map<String, String> extendConfig = new HashMap<>();

  public static Builder builder() {
    return new Builder();
  }

  /** Builds a {@link ProducerConfig}. */
  public static class Builder {
    private final ProducerConfig built = new ProducerConfig();

    public Builder delayFlushTimeMs(long delayFlushTimeMs) {
      built.delayFlushTimeMs = delayFlushTimeMs;
      return this;
    }

    public Builder pageSizeByte(long pageSizeByte) {
      built.pageSizeByte = pageSizeByte;
      return this;
    }

    public Builder maxStreamSize(long maxStreamSize) {
      built.maxStreamSize = maxStreamSize;
      return this;
    }

    public Builder autoCleanup(boolean autoCleanup) {
      built.autoCleanup = autoCleanup;
      return this;
    }

    public Builder encryptStream(boolean encryptStream) {
      built.encryptStream = encryptStream;
      return this;
    }

    public Builder retainForNumConsumers(long retainForNumConsumers) {
      built.retainForNumConsumers = retainForNumConsumers;
      return this;
    }

    public Builder reserveSize(long reserveSize) {
      built.reserveSize = reserveSize;
      return this;
    }

    public Builder extendConfig(Map<String, String> extendConfig) {
      built.extendConfig = new HashMap<>(extendConfig);
      return this;
    }

    public Builder addExtendConfig(String key, String value) {
      built.extendConfig.put(key, value);
      return this;
    }

    public ProducerConfig build() {
      return built;
    }
  }
}
