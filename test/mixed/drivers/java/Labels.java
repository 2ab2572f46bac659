import static java.nio.charset.StandardCharsets.ISO_8859_1;

import java.io.FileWriter;
import java.io.IOException;
import java.io.Writer;
import java.nio.ByteBuffer;
import java.util.Arrays;

/** The functions of programs/labels.py. */
final class Labels {
  private static final int BLOCK = 4096;

  static void recordNode(String label) throws IOException {
    String step = String.join("-", Arrays.copyOf(label.split("/"), 3));
    append(System.getenv("TEST_USED_NODES") + "/" + step, System.getenv("NODE_ID"));
  }

  static ByteBuffer make(String label) {
    byte[] value = new byte[Integer.parseInt(label.substring(label.lastIndexOf(':') + 1))];
    for (int offset = 0; offset < value.length; offset += BLOCK) {
      byte[] mark = (label + "@" + offset + " ").getBytes(ISO_8859_1);
      int end = Math.min(value.length, offset + BLOCK);
      for (int at = offset; at < end; at += mark.length) {
        System.arraycopy(mark, 0, value, at, Math.min(mark.length, end - at));
      }
    }
    return ByteBuffer.wrap(value);
  }

  static String check(String label, ByteBuffer value) throws IOException {
    if (value.equals(make(label))) {
      return label;
    }
    String text = label + " has " + value.remaining() + " bytes: " + beginning(value);
    append(System.getenv("TEST_WRONG_RESULTS"), "in Java: " + text);
    throw new IllegalStateException("WRONG RESULT: " + text);
  }

  static String identify(ByteBuffer value) throws IOException {
    return check(beginning(value).split("@")[0], value);
  }

  private static String beginning(ByteBuffer value) {
    byte[] bytes = new byte[Math.min(128, value.remaining())];
    value.duplicate().get(bytes);
    return new String(bytes, ISO_8859_1);
  }

  private static void append(String path, String line) throws IOException {
    try (Writer file = new FileWriter(path, true)) {
      file.write(line + "\n");
    }
  }
}
