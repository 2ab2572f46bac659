package org.yuanrong.services.model;

import java.util.Map;
import lombok.Data;

/** Headers and a body as one document, which a handler may take as its event. */
@Data
public class CallRequest {
  private Map<String, String> header;
  private Object body;

  /** Builds one {@link CallRequest}. */
  public static class Builder {
    private final CallRequest request = new CallRequest();

    public Builder withHead(Map<String, String> header) {
      request.header = header;
      return this;
    }

    public Builder withBody(Object body) {
      request.body = body;
      return this;
    }

    public CallRequest build() {
      return request;
    }
  }
}
