package org.yuanrong.runtime.server;

import java.io.File;
import java.io.IOException;
import java.io.InputStream;
import java.net.MalformedURLException;
import java.net.URL;
import java.net.URLClassLoader;
import java.util.ArrayList;
import java.util.List;
import java.util.Properties;
import java.util.StringJoiner;
import java.util.regex.Matcher;
import java.util.regex.Pattern;
import org.yuanrong.runtime.Errors;

/**
 * Loads the user's classes. Their libraries come before the worker's, except those whose objects
 * pass between the two.
 */
final class UserLoader extends URLClassLoader {
  private static final String JACKSON = "com.fasterxml.jackson.";
  private static final String JACKSON_VERSION =
      "META-INF/maven/com.fasterxml.jackson.core/jackson-databind/pom.properties";
  private static final int FORMAT_OF_JAVA_0 = 44;
  private static final ClassLoader WORKER = UserLoader.class.getClassLoader();

  static {
    registerAsParallelCapable();
  }

  private volatile Boolean sameJackson;

  private UserLoader(URL[] urls) {
    super(urls, WORKER.getParent());
  }

  /** For local mode, in which the program has loaded the classes. */
  UserLoader(ClassLoader program) {
    super(new URL[0], program);
  }

  static UserLoader of(String classPath) throws MalformedURLException {
    List<URL> urls = new ArrayList<>();
    for (String path : classPath.split(":")) {
      if (!path.isEmpty()) {
        urls.add(new File(path).toURI().toURL());
      }
    }
    return new UserLoader(urls.toArray(new URL[0]));
  }

  /** Loads a class, or says where it was looked for. */
  Class<?> require(String name) throws ClassNotFoundException {
    try {
      return Class.forName(name, false, this);
    } catch (ClassNotFoundException e) {
      StringJoiner paths = new StringJoiner(", ");
      for (URL url : getURLs()) {
        paths.add(url.getPath());
      }
      throw new ClassNotFoundException(
          name
              + " is in none of "
              + Errors.shorten(paths.toString())
              + "; add its jar to the code path");
    }
  }

  @Override
  protected Class<?> findClass(String name) throws ClassNotFoundException {
    boolean shared = isShared(name);
    try {
      return shared ? WORKER.loadClass(name) : super.findClass(name);
    } catch (ClassNotFoundException e) {
      return shared ? super.findClass(name) : WORKER.loadClass(name);
    } catch (UnsupportedClassVersionError e) {
      throw withJavaVersions(name, e);
    }
  }

  /** The JVM's message has only the versions of the class file format. */
  private static Error withJavaVersions(String name, UnsupportedClassVersionError error) {
    Matcher format = Pattern.compile("class file version (\\d+)\\.0").matcher(error.getMessage());
    if (!format.find()) {
      return error;
    }
    return new UnsupportedClassVersionError(
        String.format(
            "%s was compiled for Java %d, and node %s runs Java %s;"
                + " name a newer java in YR_JAVA, or compile with --release",
            name,
            Integer.parseInt(format.group(1)) - FORMAT_OF_JAVA_0,
            System.getenv("NODE_ID"),
            System.getProperty("java.specification.version")));
  }

  private boolean isShared(String name) {
    if (name.startsWith(JACKSON + "core.") || name.startsWith(JACKSON + "databind.")) {
      if (sameJackson == null) {
        sameJackson =
            version(findResource(JACKSON_VERSION))
                .equals(version(WORKER.getResource(JACKSON_VERSION)));
      }
      return sameJackson;
    }
    return name.startsWith("org.yuanrong.")
        || name.startsWith("com.google.gson.")
        || name.startsWith(JACKSON + "annotation.");
  }

  private static String version(URL pom) {
    if (pom == null) {
      return "";
    }
    try (InputStream in = pom.openStream()) {
      Properties properties = new Properties();
      properties.load(in);
      return properties.getProperty("version", "");
    } catch (IOException e) {
      return "";
    }
  }
}
