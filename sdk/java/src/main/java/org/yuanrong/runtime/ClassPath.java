package org.yuanrong.runtime;

import java.io.File;
import java.net.URISyntaxException;
import java.net.URL;
import java.net.URLClassLoader;
import java.nio.file.Paths;
import java.security.CodeSource;
import java.util.ArrayList;
import java.util.Arrays;
import java.util.LinkedHashSet;
import java.util.List;
import java.util.Set;

/** Tells the node where this program has its classes. agent/launch/java reads both variables. */
final class ClassPath {
  /** The jars of the SDK, for a node that has none of its own. */
  static final String SDK_VARIABLE = "YR_JAVA_SDK";

  /** The class path of a program that names no code path. */
  static final String PROGRAM_VARIABLE = "YR_JAVA_PROGRAM";

  /** One class of each jar that a worker needs. */
  private static final String[] SDK_CLASSES = {
    "org.yuanrong.runtime.Session",
    "com.fasterxml.jackson.annotation.JsonValue",
    "com.fasterxml.jackson.core.JsonToken",
    "com.fasterxml.jackson.databind.JsonSerializable",
    "com.google.gson.JsonElement",
    "org.msgpack.core.MessageFormat",
    "org.msgpack.jackson.dataformat.MessagePackExtensionType"
  };

  private ClassPath() {}

  /** Returns the empty text if one of them is missing, or is no file. */
  static String ofSdk() {
    Set<String> files = new LinkedHashSet<>();
    try {
      for (String name : SDK_CLASSES) {
        files.add(sourceOf(Class.forName(name, false, ClassPath.class.getClassLoader())));
      }
    } catch (ClassNotFoundException e) {
      return "";
    }
    return files.contains("") ? "" : String.join(":", files);
  }

  /** Returns the class path that has this class, which a build tool may have loaded by itself. */
  static String ofProgram(Class<?> member) {
    Set<String> files = new LinkedHashSet<>();
    if (member.getClassLoader() instanceof URLClassLoader) {
      for (URL url : ((URLClassLoader) member.getClassLoader()).getURLs()) {
        files.add(fileOf(url));
      }
    } else {
      files.addAll(absolute(Arrays.asList(System.getProperty("java.class.path").split(":"))));
      files.add(sourceOf(member));
    }
    files.remove("");
    return String.join(":", files);
  }

  static List<String> absolute(List<String> paths) {
    List<String> all = new ArrayList<>();
    if (paths != null) {
      for (String path : paths) {
        if (!path.isEmpty()) {
          all.add(Paths.get(path).toAbsolutePath().normalize().toString());
        }
      }
    }
    return all;
  }

  private static String sourceOf(Class<?> type) {
    CodeSource source = type.getProtectionDomain().getCodeSource();
    return source == null || source.getLocation() == null ? "" : fileOf(source.getLocation());
  }

  private static String fileOf(URL url) {
    try {
      return new File(url.toURI()).getPath();
    } catch (URISyntaxException | IllegalArgumentException e) {
      return "";
    }
  }
}
