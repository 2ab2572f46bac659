package org.yuanrong.affinity;

import java.util.List;
import lombok.AllArgsConstructor;
import lombok.Data;
import lombok.NoArgsConstructor;

/** Selectors over the labels of nodes. A constructor without a type makes a preferred one. */
@Data
@NoArgsConstructor
@AllArgsConstructor
public class ResourceAffinity {
  private Selector preferredAffinity;
  private Selector preferredAntiAffinity;
  private Selector requiredAffinity;
  private Selector requiredAntiAffinity;

  public ResourceAffinity(String key, OperatorType type) {
    this(new Selector(new Condition(key, type)));
  }

  public ResourceAffinity(String key, OperatorType type, List<String> values) {
    this(new Selector(new Condition(key, type, values)));
  }

  public ResourceAffinity(LabelExpression expression) {
    this(new Selector(new Condition(expression)));
  }

  public ResourceAffinity(List<LabelExpression> expressions) {
    this(new Selector(new Condition(expressions)));
  }

  public ResourceAffinity(List<SubCondition> subConditions, boolean orderPriority) {
    this(new Selector(new Condition(subConditions, orderPriority)));
  }

  public ResourceAffinity(Selector selector) {
    preferredAffinity = selector;
  }

  public ResourceAffinity(AffinityType type, Selector selector) {
    this(
        type == AffinityType.PREFERRED ? selector : null,
        type == AffinityType.PREFERRED_ANTI ? selector : null,
        type == AffinityType.REQUIRED ? selector : null,
        type == AffinityType.REQUIRED_ANTI ? selector : null);
  }
}
