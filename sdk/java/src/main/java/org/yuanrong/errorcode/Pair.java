package org.yuanrong.errorcode;

import lombok.AllArgsConstructor;
import lombok.Data;

/** Two values. */
@Data
@AllArgsConstructor
public class Pair<T, U> {
  public T first;
  public U second;
}
