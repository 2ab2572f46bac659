package org.yuanrong.runtime;

import java.io.File;
import java.io.IOException;
import java.net.URI;
import java.net.URISyntaxException;
import java.net.URL;
import java.net.URLClassLoader;
import java.nio.file.Paths;
import java.security.CodeSource;
import java.util.ArrayList;
import java.util.Arrays;
import java.util.HashSet;
import java.util.LinkedHashSet;
import java.util.List;
import java.util.Set;
import java.util.jar.JarFile;
import java.util.jar.Manifest;

/** Tells the node where this program has its classes. agent/launch/java reads both variables. */
final class ClassPath {
  /** The jars of the SDK, for a node that has none of its own. */
  static final String SDK_VARIABLE = "YR_JAVA_SDK";

  /** The class path of a program that names no code path. */
  static final String PROGRAM_VARIABLE = "YR_JAVA_PROGRAM";

  /** One class of each jar that a worker needs. */
  private static final String[] SDK_CLASSES = {
    "org.yuanrong.runtime.Session",
    "com.esotericsoftware.kryo.kryo5.KryoSerializable",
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
  static List<String> ofProgram(Class<?> member) {
    Set<String> files = new LinkedHashSet<>();
    ClassLoader system = ClassLoader.getSystemClassLoader();
    ClassLoader loader = member.getClassLoader();
    for (; loader instanceof URLClassLoader && loader != system; loader = loader.getParent()) {
      for (URL url : ((URLClassLoader) loader).getURLs()) {
        files.add(fileOf(url));
      }
    }
    if (loader == system || files.isEmpty()) {
      files.addAll(absolute(Arrays.asList(System.getProperty("java.class.path").split(":"))));
      files.add(sourceOf(member));
    }
    for (String file : new ArrayList<>(files)) {
      if (NestedEntries.isNested(file)) { // the whole jar would be uploaded after each edit
        files.remove(NestedEntries.outerJar(file));
      }
    }
    files.remove("");
    return new ArrayList<>(files);
  }

  /** Adds what each jar's manifest names, which a copy of that jar would not find. */
  static List<String> withManifests(List<String> entries) {
    List<String> all = new ArrayList<>();
    Set<String> seen = new HashSet<>();
    for (String entry : entries) {
      addWithManifest(entry, all, seen);
    }
    return all;
  }

  private static void addWithManifest(String entry, List<String> all, Set<String> seen) {
    if (!seen.add(entry)) {
      return;
    }
    all.add(entry);
    try (JarFile jar = new JarFile(entry, false)) {
      Manifest manifest = jar.getManifest();
      String named = manifest == null ? null : manifest.getMainAttributes().getValue("Class-Path");
      if (named == null || named.trim().isEmpty()) {
        return;
      }
      boolean hasOnlyManifest = jar.size() == (jar.getEntry("META-INF/") == null ? 1 : 2);
      if (hasOnlyManifest) { // Surefire's jar would lead a worker to its own node's files.
        all.remove(entry);
      }
      for (String other : named.trim().split("\\s+")) {
        String path = fileOf(new File(entry).getCanonicalFile().toURI().resolve(other).toURL());
        if (new File(path).exists()) {
          addWithManifest(path, all, seen);
        }
      }
    } catch (IOException | IllegalArgumentException e) {
      // It is a folder, a nested jar, or something that the JVM skips too.
    }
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

  static String sourceOf(Class<?> type) {
    CodeSource source = type.getProtectionDomain().getCodeSource();
    return source == null || source.getLocation() == null ? "" : fileOf(source.getLocation());
  }

  /** Also reads jar:file:/a.jar!/inner!/, and jar:nested:/a.jar/!inner!/ of Spring Boot 3.2. */
  private static String fileOf(URL url) {
    String text = url.toString();
    if (text.startsWith("jar:")) {
      text = text.substring("jar:".length(), text.length() - (text.endsWith("!/") ? 2 : 0));
    }
    if (text.startsWith("nested:")) {
      text = "file:" + text.substring("nested:".length()).replace("/!", NestedEntries.SEPARATOR);
    }
    try {
      return new File(new URI(text.replace(" ", "%20"))).getPath();
    } catch (URISyntaxException | IllegalArgumentException e) {
      return "";
    }
  }
}
