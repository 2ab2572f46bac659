package org.yuanrong.affinity;

import lombok.AllArgsConstructor;
import lombok.Data;
import lombok.NoArgsConstructor;

/** Chooses the nodes that meet a condition. */
@Data
@NoArgsConstructor
@AllArgsConstructor
public class Selector {
  private Condition condition;
}
