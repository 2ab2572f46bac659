package org.yuanrong.affinity;

import java.util.ArrayList;
import java.util.List;
import lombok.AllArgsConstructor;
import lombok.Data;
import lombok.NoArgsConstructor;

/** Alternatives, of which one must hold. */
@Data
@NoArgsConstructor
@AllArgsConstructor
public class Condition {
  private List<SubCondition> subConditions = new ArrayList<>();

  /** The first alternative that some node meets wins. */
  private boolean orderPriority;

  public Condition(String key, OperatorType type) {
    this(new LabelExpression(key, type));
  }

  public Condition(String key, OperatorType type, List<String> values) {
    this(new LabelExpression(key, type, values));
  }

  public Condition(LabelExpression expression) {
    this(new SubCondition(expression));
  }

  public Condition(List<LabelExpression> expressions) {
    this(new SubCondition(expressions));
  }

  public Condition(SubCondition subCondition) {
    subConditions.add(subCondition);
  }
}
