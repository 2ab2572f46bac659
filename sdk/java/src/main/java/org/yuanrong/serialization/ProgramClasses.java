package org.yuanrong.serialization;

import lombok.AccessLevel;
import lombok.RequiredArgsConstructor;

/** Finds the classes that a received value names. Not for programs. */
@RequiredArgsConstructor(access = AccessLevel.PACKAGE)
public final class ProgramClasses {
  /** For threads whose context class loader lacks the program's classes, as in the common pool. */
  private static volatile ClassLoader program;

  /** The loader of the type that the receiver declares, or null. */
  private final ClassLoader declared;

  /** Names the loader of the program's classes. */
  public static void use(ClassLoader loader) {
    program = loader;
  }

  /** Loads a class without initializing it. */
  Class<?> find(String name) throws ClassNotFoundException {
    ClassLoader context = Thread.currentThread().getContextClassLoader();
    for (ClassLoader loader : new ClassLoader[] {declared, context, program}) {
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
