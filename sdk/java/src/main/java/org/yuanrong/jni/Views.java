package org.yuanrong.jni;

import java.nio.ByteBuffer;
import java.util.Map;
import java.util.concurrent.ConcurrentHashMap;
import java.util.function.Supplier;
import org.yuanrong.datasystem.DataSystemException;
import org.yuanrong.runtime.Cleaner;

/**
 * Passes byte buffers to and from the native library. Not for programs.
 *
 * <p>A direct buffer keeps its shared memory until it and its slices are unreachable, since nothing
 * else prevents a read of unmapped memory. The collector does not see that memory, so it is asked
 * to run, as the JDK does for its own direct buffers.
 */
public final class Views {
  /**
   * How many buffers show the value at each address: reading a value again takes no more memory.
   */
  private static final Map<Long, Integer> SHOWN = new ConcurrentHashMap<>();

  private Views() {}

  /**
   * Returns what a native method reads bytes 0 to {@code limit} from: an array or a direct buffer.
   */
  public static Object source(ByteBuffer buffer) {
    if (buffer == null) {
      throw DataSystem.invalid("the ByteBuffer is null");
    }
    if (buffer.isDirect()) {
      return buffer;
    }
    if (buffer.hasArray() && buffer.arrayOffset() == 0) {
      return buffer.array();
    }
    byte[] copy = new byte[buffer.limit()];
    ByteBuffer whole = buffer.duplicate();
    whole.rewind();
    whole.get(copy);
    return copy;
  }

  /** Returns a buffer for what a native method gave: an array, a direct buffer or null. */
  public static ByteBuffer wrap(Object bytes) {
    return bytes instanceof byte[] ? ByteBuffer.wrap((byte[]) bytes) : (ByteBuffer) bytes;
  }

  /** Runs a write, and again after a collection if shared memory was full. */
  public static <T> T retryAfterGc(Supplier<T> write) {
    try {
      return write.get();
    } catch (DataSystemException e) {
      if (e.getErrorCode() != DataSystem.OUT_OF_MEMORY) {
        throw e;
      }
      System.gc();
      return write.get();
    }
  }

  /**
   * Called by the native library: {@code owner} keeps the memory of {@code direct}, which counts
   * unless its address is 0.
   */
  static ByteBuffer adopt(ByteBuffer direct, long owner, long address, boolean writable) {
    if (SHOWN.merge(address, 1, Integer::sum) == 1 && address != 0) {
      Cleaner.weigh(direct.capacity());
    }
    Cleaner.register(
        direct,
        () -> {
          SHOWN.compute(address, (key, count) -> count == 1 ? null : count - 1);
          DataSystem.release(owner);
        });
    return writable ? direct : direct.asReadOnlyBuffer();
  }
}
