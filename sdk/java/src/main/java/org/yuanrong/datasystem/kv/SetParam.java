package org.yuanrong.datasystem.kv;

import lombok.Getter;
import org.yuanrong.datasystem.WriteMode;
import org.yuanrong.jni.DataSystem;

/** How a key is written. */
@Getter
public class SetParam {
  private static final int MEMORY_ONLY = 0x100; // C++'s number for a NONE_L2_CACHE that was chosen

  private WriteMode writeMode; // null: none was chosen
  private long ttlSecond;

  public WriteMode getWriteMode() {
    return writeMode == null ? WriteMode.NONE_L2_CACHE : writeMode;
  }

  int nativeWriteMode() {
    return writeMode == WriteMode.NONE_L2_CACHE ? MEMORY_ONLY : getWriteMode().number();
  }

  public void setWriteMode(WriteMode writeMode) {
    this.writeMode = DataSystem.given(writeMode, "writeMode");
  }

  /** Sets the seconds until the key expires, up to 4294967295; 0 is never. */
  public void setTtlSecond(long ttlSecond) {
    if (ttlSecond < 0 || ttlSecond > 0xffffffffL) {
      throw DataSystem.invalid("ttlSecond is 0 to 4294967295, not " + ttlSecond);
    }
    this.ttlSecond = ttlSecond;
  }
}
