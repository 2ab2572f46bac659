package org.yuanrong.serialization;

import java.util.Arrays;
import java.util.HashMap;
import java.util.Map;
import lombok.AccessLevel;
import lombok.RequiredArgsConstructor;

/** Finds the classes that a received value names. Not for programs. */
@RequiredArgsConstructor(access = AccessLevel.PRIVATE)
public final class ProgramClasses {
  /** For threads whose context class loader lacks the program's classes, as in the common pool. */
  private static volatile ClassLoader program;

  /** In the order of the search. Some may be null. */
  private final ClassLoader[] loaders;

  private final Map<String, Class<?>> found = new HashMap<>();

  /** Names the loader of the program's classes. */
  public static void use(ClassLoader loader) {
    program = loader;
  }

  /**
   * Returns the classes for this thread.
   *
   * @param declared the loader of the type that the receiver declares, or null
   * @param earlier is reused if it has the same loaders; may be null
   */
  static ProgramClasses of(ClassLoader declared, ProgramClasses earlier) {
    ClassLoader[] loaders = {declared, Thread.currentThread().getContextClassLoader(), program};
    return earlier != null && Arrays.equals(earlier.loaders, loaders)
        ? earlier
        : new ProgramClasses(loaders);
  }

  /** Loads a class without initializing it. */
  Class<?> find(String name) throws ClassNotFoundException {
    Class<?> type = found.get(name);
    if (type == null) {
      type = load(name);
      found.put(name, type);
    }
    return type;
  }

  private Class<?> load(String name) throws ClassNotFoundException {
    for (ClassLoader loader : loaders) {
      try {
        if (loader != null) {
          return Class.forName(name, false, loader);
        }
      } catch (ClassNotFoundException ignored) {
        // The next loader may have the class.
      }
    }
    return Class.forName(name, false, ProgramClasses.class.getClassLoader());
  }
}
