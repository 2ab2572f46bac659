package org.yuanrong.jni;

import java.io.IOException;
import java.io.InputStream;
import java.io.OutputStream;
import java.nio.file.Files;
import java.nio.file.Path;

/** Loads the native library: the file that {@code -Dyr.library} names, else the one in the jar. */
public class LoadUtil {
  private static boolean loaded;

  /** Loads the library, once. Every class with native methods calls this first. */
  public static synchronized void loadLibrary() {
    if (loaded) {
      return;
    }
    String file = System.getProperty("yr.library");
    if (file != null) {
      System.load(file);
    } else {
      loadFromJar();
    }
    loaded = true;
  }

  private static void loadFromJar() {
    String arch = System.getProperty("os.arch").replace("amd64", "x86_64");
    String system = System.getProperty("os.name");
    try (InputStream in = LoadUtil.class.getResourceAsStream("/native/" + arch + "/libyr-jni.so")) {
      if (in == null || !system.equals("Linux")) {
        throw new UnsatisfiedLinkError(
            "this yr jar has no native library for "
                + system
                + " on "
                + arch
                + "; run `make java` on a Linux machine of that architecture");
      }
      Path copy = Files.createTempFile("libyr-jni", ".so"); // only this user can write it
      try {
        try (OutputStream out = Files.newOutputStream(copy)) {
          byte[] chunk = new byte[1 << 16];
          for (int n = in.read(chunk); n >= 0; n = in.read(chunk)) {
            out.write(chunk, 0, n);
          }
        }
        System.load(copy.toAbsolutePath().toString());
      } finally {
        Files.delete(copy);
      }
    } catch (IOException e) {
      throw new UnsatisfiedLinkError(
          "cannot unpack yr's native library ("
              + e
              + "); set java.io.tmpdir to a writable directory, or yr.library to libyr-jni.so");
    }
  }
}
