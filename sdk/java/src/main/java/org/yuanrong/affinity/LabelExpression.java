package org.yuanrong.affinity;

import java.util.List;
import lombok.AllArgsConstructor;
import lombok.Data;
import lombok.NoArgsConstructor;

/** A label and its test. */
@Data
@NoArgsConstructor
@AllArgsConstructor
public class LabelExpression {
  private String key;
  private LabelOperator operator;

  public LabelExpression(String key, OperatorType type) {
    this(key, new LabelOperator(type));
  }

  public LabelExpression(String key, OperatorType type, List<String> values) {
    this(key, new LabelOperator(type, values));
  }
}
