package org.yuanrong.serialization;

import java.nio.ByteBuffer;
import java.nio.ByteOrder;
import java.nio.charset.StandardCharsets;
import java.util.Arrays;

/**
 * The body of a value that has no MessagePack. It is a pickle, because every released SDK refuses a
 * pickle that calls an unknown function, and most quote that function's name.
 */
final class StandIn {
  private static final byte BINUNICODE = 'X';
  private static final byte STACK_GLOBAL = (byte) 0x93;
  private static final byte[] CALL_AND_STOP = {(byte) 0x85, 'R', '.'};

  private StandIn() {}

  /** Returns the pickle. It names no protocol, by which jni/values.cpp tells it from Python's. */
  static byte[] of(String reason) {
    ByteBuffer pickle =
        ByteBuffer.allocate(128 + 3 * reason.length()).order(ByteOrder.LITTLE_ENDIAN);
    text(pickle, "yr._core.portable");
    text(pickle, "value_that_needs_java_with_yr_0_5").put(STACK_GLOBAL);
    text(pickle, reason).put(CALL_AND_STOP);
    return Arrays.copyOf(pickle.array(), pickle.position());
  }

  private static ByteBuffer text(ByteBuffer pickle, String text) {
    byte[] bytes = text.getBytes(StandardCharsets.UTF_8);
    return pickle.put(BINUNICODE).putInt(bytes.length).put(bytes);
  }
}
