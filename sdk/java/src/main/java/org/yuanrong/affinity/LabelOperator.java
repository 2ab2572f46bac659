package org.yuanrong.affinity;

import com.fasterxml.jackson.annotation.JsonIgnore;
import java.util.ArrayList;
import java.util.List;
import lombok.AllArgsConstructor;
import lombok.Data;
import lombok.NoArgsConstructor;

/** A test of one label. */
@Data
@NoArgsConstructor
@AllArgsConstructor
public class LabelOperator {
  private OperatorType operatorType;
  private String key;
  private List<String> values = new ArrayList<>();

  public LabelOperator(OperatorType type) {
    operatorType = type;
  }

  public LabelOperator(OperatorType type, String key) {
    this(type, key, new ArrayList<>());
  }

  public LabelOperator(OperatorType type, List<String> values) {
    this(type, null, values);
  }

  /** Returns the number of the type, from 1, or 0 if it is not set. */
  @JsonIgnore
  public int getOperateTypeValue() {
    return operatorType == null ? 0 : operatorType.ordinal() + 1;
  }
}
