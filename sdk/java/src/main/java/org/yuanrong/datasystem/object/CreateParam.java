package org.yuanrong.datasystem.object;

import lombok.Getter;
import org.yuanrong.datasystem.ConsistencyType;
import org.yuanrong.jni.DataSystem;

/** How an object is written. It keeps this until it is deleted. */
@Getter
public class CreateParam {
  private ConsistencyType consistencyType = ConsistencyType.PRAM;

  public void setConsistencyType(ConsistencyType consistencyType) {
    this.consistencyType = DataSystem.given(consistencyType, "consistencyType");
  }
}
