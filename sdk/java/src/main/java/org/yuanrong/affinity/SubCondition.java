package org.yuanrong.affinity;

import java.util.ArrayList;
import java.util.List;
import lombok.AllArgsConstructor;
import lombok.Data;
import lombok.NoArgsConstructor;

/** Expressions that must all hold. */
@Data
@NoArgsConstructor
@AllArgsConstructor
public class SubCondition {
  private List<LabelExpression> expressions = new ArrayList<>();

  /** A higher weight comes first, unless the condition keeps its order. */
  private int weight;

  public SubCondition(String key, OperatorType type, List<String> values) {
    this(new LabelExpression(key, type, values));
  }

  public SubCondition(String key, LabelOperator operator) {
    this(new LabelExpression(key, operator));
  }

  public SubCondition(LabelExpression expression) {
    this(expression, 0);
  }

  public SubCondition(LabelExpression expression, int weight) {
    expressions.add(expression);
    this.weight = weight;
  }

  public SubCondition(List<LabelExpression> expressions) {
    this(expressions, 0);
  }
}
