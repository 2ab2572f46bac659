package org.yuanrong.stream;

import java.util.HashMap;
import java.util.Map;
import lombok.Data;
import lombok.experimental.Accessors;

/** Names a subscription, which has one consumer at a time. */
@Data
@Accessors(chain = true)
public class SubscriptionConfig {
  private String subscriptionName = "";

  private SubscriptionType subscriptionType = SubscriptionType.STREAM;

  /**
   * {@code persistent}: true keeps the subscription and its elements after its consumer is closed,
   * until {@code YR.deleteSubscription}. From edition 0.5 on, that is the default for a durable
   * stream, and false turns it off.
   */
  private Map<String, String> extendConfig = new HashMap<>();

  public static Builder builder() {
    return new Builder();
  }

  /** Builds a {@link SubscriptionConfig}. */
  public static class Builder {
    private final SubscriptionConfig built = new SubscriptionConfig();

    public Builder subscriptionName(String subscriptionName) {
      built.subscriptionName = subscriptionName;
      return this;
    }

    public Builder subscriptionType(SubscriptionType subscriptionType) {
      built.subscriptionType = subscriptionType;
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

    public SubscriptionConfig build() {
      return built;
    }
  }
}
