package org.yuanrong;

import java.util.ArrayList;
import java.util.List;
import lombok.Data;

/** Which parts of values are read. */
@Data
public class GetParams {
  /** One for each key. */
  private List<GetParam> getParams = new ArrayList<>();

  /** Ignored. */
  private String traceId;

  public static Builder builder() {
    return new Builder();
  }

  /** Builds a {@link GetParams}. */
  public static class Builder {
    private final GetParams built = new GetParams();

    public Builder getParams(List<GetParam> getParams) {
      built.getParams = getParams;
      return this;
    }

    public Builder traceId(String traceId) {
      built.traceId = traceId;
      return this;
    }

    public GetParams build() {
      return built;
    }
  }
}
