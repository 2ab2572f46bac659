package org.yuanrong.services.host;

import static java.nio.charset.StandardCharsets.UTF_8;

import java.io.File;
import java.io.IOException;
import java.io.RandomAccessFile;

/** The end of what the process prints from now on, for a caller who asks for it. */
final class Tail {
  private static final int LONGEST = 2048; // bytes of each file
  private static final File OUT = new File("/proc/self/fd/1");
  private static final File ERR = new File("/proc/self/fd/2");

  private final long out = OUT.length();
  private final long err = ERR.length();

  String read() {
    System.out.flush();
    return since(OUT, out) + since(ERR, err);
  }

  private static String since(File output, long before) {
    try (RandomAccessFile file = new RandomAccessFile(output, "r")) {
      long end = file.length();
      byte[] text = new byte[(int) Math.max(0, Math.min(end - before, LONGEST))];
      file.seek(end - text.length);
      file.readFully(text);
      return new String(text, UTF_8);
    } catch (IOException e) {
      return ""; // the log was rotated meanwhile
    }
  }
}
