package org.yuanrong;

import lombok.Data;

/** How a key is written. */
@Data
public class SetParam {
  /** With NX a key that exists is error 4206. */
  private ExistenceOpt existence = ExistenceOpt.NONE;

  /** A key keeps this and its cache type until it is deleted. */
  private WriteMode writeMode = WriteMode.NONE_L2_CACHE;

  /** Seconds until the key expires; 0 is never. */
  private int ttlSecond;

  private CacheType cacheType = CacheType.MEMORY;

  /** Stores a value above 4 KiB on a second node too, or fails if no other node takes it. */
  private boolean secondHolder;

  public static Builder builder() {
    return new Builder();
  }

  /** Builds a {@link SetParam}. */
  public static class Builder {
    private final SetParam built = new SetParam();

    public Builder existence(ExistenceOpt existence) {
      built.existence = existence;
      return this;
    }

    public Builder writeMode(WriteMode writeMode) {
      built.writeMode = writeMode;
      return this;
    }

    public Builder ttlSecond(int ttlSecond) {
      built.ttlSecond = ttlSecond;
      return this;
    }

    public Builder cacheType(CacheType cacheType) {
      built.cacheType = cacheType;
      return this;
    }

    public Builder secondHolder(boolean secondHolder) {
      built.secondHolder = secondHolder;
      return this;
    }

    public SetParam build() {
      return built;
    }
  }
}
