package org.yuanrong.runtime;

import java.io.Closeable;
import java.io.File;
import java.io.IOException;
import java.io.InputStream;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.Collections;
import java.util.zip.ZipEntry;
import java.util.zip.ZipFile;

/**
 * Temporary copies of class path entries that lie inside a jar, as those of Spring Boot do. Such an
 * entry is written {@code /srv/shop.jar!/BOOT-INF/classes}.
 */
final class NestedEntries implements Closeable {
  static final String SEPARATOR = "!/";

  private Path folder; // null until the first copy
  private int copies;

  static boolean isNested(String entry) {
    return entry.contains(SEPARATOR) && !new File(entry).exists();
  }

  /** Returns the jar that has an entry, or the entry itself if it is not nested. */
  static String outerJar(String entry) {
    return isNested(entry) ? entry.substring(0, entry.lastIndexOf(SEPARATOR)) : entry;
  }

  /** Copies a nested jar or folder, and returns the path of the copy. */
  String extract(String entry) throws IOException {
    if (folder == null) {
      folder = Files.createTempDirectory("yr-code").toAbsolutePath().normalize();
    }
    Path copy = folder.resolve(Integer.toString(copies++));
    String inner = entry.substring(entry.lastIndexOf(SEPARATOR) + SEPARATOR.length());
    try (ZipFile jar = new ZipFile(outerJar(entry))) {
      ZipEntry file = jar.getEntry(inner);
      if (file != null && !file.isDirectory()) {
        copyFile(jar, file, copy);
      } else {
        copyFolder(jar, inner + "/", copy);
        // Spring Boot moves the program's service files to the top of the jar.
        copyFolder(jar, "META-INF/", copy.resolve("META-INF"));
      }
    }
    return copy.toString();
  }

  private static void copyFolder(ZipFile jar, String prefix, Path to) throws IOException {
    for (ZipEntry file : Collections.list(jar.entries())) {
      if (file.getName().startsWith(prefix) && !file.isDirectory()) {
        Path path = to.resolve(file.getName().substring(prefix.length())).normalize();
        if (path.startsWith(to) && !Files.exists(path)) {
          copyFile(jar, file, path);
        }
      }
    }
  }

  private static void copyFile(ZipFile jar, ZipEntry file, Path to) throws IOException {
    Files.createDirectories(to.getParent());
    try (InputStream content = jar.getInputStream(file)) {
      Files.copy(content, to);
    }
  }

  @Override
  public void close() throws IOException {
    if (folder != null) {
      delete(folder.toFile());
    }
  }

  private static void delete(File file) throws IOException {
    File[] children = file.listFiles();
    for (File child : children == null ? new File[0] : children) {
      delete(child);
    }
    Files.delete(file.toPath());
  }
}
