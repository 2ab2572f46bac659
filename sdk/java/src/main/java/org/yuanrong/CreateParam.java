package org.yuanrong;

import lombok.Data;

/**
 * Options of {@code YR.put}. Objects never change and spill by themselves, so none has an effect.
 */
@Data
public class CreateParam {
  private ConsistencyType consistencyType = ConsistencyType.PRAM;
  private CacheType cacheType = CacheType.MEMORY;
  private WriteMode writeMode = WriteMode.NONE_L2_CACHE;

  public static Builder builder() {
    return new Builder();
  }

  /** Builds a {@link CreateParam}. */
  public static class Builder {
    private final CreateParam param = new CreateParam();

    public Builder consistencyType(ConsistencyType consistencyType) {
      param.setConsistencyType(consistencyType);
      return this;
    }

    public Builder cacheType(CacheType cacheType) {
      param.setCacheType(cacheType);
      return this;
    }

    public Builder writeMode(WriteMode writeMode) {
      param.setWriteMode(writeMode);
      return this;
    }

    public CreateParam build() {
      return param;
    }
  }
}
