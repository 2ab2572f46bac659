package org.yuanrong;

import lombok.Data;

/** A part of a value, in bytes. */
@Data
public class GetParam {
  private long offset;

  /** 0 reads to the end. */
  private long size;

  public static Builder builder() {
    return new Builder();
  }

  /** Builds a {@link GetParam}. */
  public static class Builder {
    private final GetParam built = new GetParam();

    public Builder offset(long offset) {
      built.offset = offset;
      return this;
    }

    public Builder size(long size) {
      built.size = size;
      return this;
    }

    public GetParam build() {
      return built;
    }
  }
}
