package org.yuanrong.affinity;

import java.util.List;
import lombok.AllArgsConstructor;
import lombok.Data;
import lombok.NoArgsConstructor;

/** Selectors over the labels of instances. A constructor without a type makes a preferred one. */
@Data
@NoArgsConstructor
@AllArgsConstructor
public class InstanceAffinity {
  private Selector preferredAffinity;
  private Selector preferredAntiAffinity;
  private Selector requiredAffinity;
  private Selector requiredAntiAffinity;
  private AffinityScope scope = AffinityScope.NODE;

  public InstanceAffinity(String key, OperatorType type) {
    this(new Selector(new Condition(key, type)));
  }

  public InstanceAffinity(String key, OperatorType type, List<String> values) {
    this(new Selector(new Condition(key, type, values)));
  }

  public InstanceAffinity(LabelExpression expression) {
    this(new Selector(new Condition(expression)));
  }

  public InstanceAffinity(List<LabelExpression> expressions) {
    this(new Selector(new Condition(expressions)));
  }

  public InstanceAffinity(List<SubCondition> subConditions, boolean orderPriority) {
    this(new Selector(new Condition(subConditions, orderPriority)));
  }

  public InstanceAffinity(Selector selector) {
    preferredAffinity = selector;
  }

  public InstanceAffinity(Selector selector, AffinityScope scope) {
    this(AffinityType.PREFERRED, selector, scope);
  }

  public InstanceAffinity(AffinityType type, Selector selector, AffinityScope scope) {
    this(
        type == AffinityType.PREFERRED ? selector : null,
        type == AffinityType.PREFERRED_ANTI ? selector : null,
        type == AffinityType.REQUIRED ? selector : null,
        type == AffinityType.REQUIRED_ANTI ? selector : null,
        scope);
  }

  public InstanceAffinity(
      Selector preferred, Selector preferredAnti, Selector required, Selector requiredAnti) {
    this(preferred, preferredAnti, required, requiredAnti, AffinityScope.NODE);
  }
}
