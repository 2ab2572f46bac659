package org.yuanrong.jni;

import java.nio.charset.StandardCharsets;
import java.util.Arrays;
import java.util.List;

/**
 * The keys and values of one read. Each crosses JNI as one array, since a crossing for each key
 * would cost more than the node takes for it. Not for programs.
 */
public final class Batch {
  /** The keys, each terminated by a NUL. */
  private final byte[] keys;

  // Native methods fill these three.
  private final Object[] large; // an array or a direct buffer at the index of its key
  private final int[] ends; // in small, for each key
  private byte[] small;

  public Batch(List<String> keys) {
    StringBuilder joined = new StringBuilder(16 * keys.size());
    int count = 0;
    for (String key : keys) {
      joined.append(key == null ? "" : key.replace('\0', '?')).append('\0'); // both stay invalid
      count++;
    }
    this.keys = joined.toString().getBytes(StandardCharsets.UTF_8);
    large = new Object[count];
    ends = new int[count];
  }

  /** Returns the value of a key: an array, a direct buffer, or null if it is missing. */
  public Object value(int index) {
    int start = index == 0 ? 0 : ends[index - 1];
    return start == ends[index] ? large[index] : Arrays.copyOfRange(small, start, ends[index]);
  }
}
