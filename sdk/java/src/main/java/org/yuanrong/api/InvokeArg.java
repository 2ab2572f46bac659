package org.yuanrong.api;

import java.util.HashSet;
import lombok.Data;
import lombok.NoArgsConstructor;

/** An argument for the methods of {@code Runtime}: MessagePack, or the ID of an object. */
@Data
@NoArgsConstructor
public class InvokeArg {
  private byte[] data;
  private boolean isObjectRef;
  private String objId = "";

  /** The IDs of the references inside the data. */
  private HashSet<String> nestedObjects = new HashSet<>();

  public InvokeArg(byte[] data) {
    this.data = data;
  }

  public String getObjectId() {
    return objId;
  }
}
