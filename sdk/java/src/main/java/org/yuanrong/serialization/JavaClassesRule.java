package org.yuanrong.serialization;

import org.yuanrong.jni.Core;
import org.yuanrong.jni.EditionRules;
import org.yuanrong.runtime.Session;

/** The rule java-classes of this thread's session. Not for programs. */
public final class JavaClassesRule {
  private JavaClassesRule() {}

  /** Returns whether a value that cannot keep its class is an error, instead of being converted. */
  public static boolean applies() {
    Session session = Session.find();
    return session != null && session.engine().editionHas(EditionRules.JAVA_CLASSES);
  }

  /** Warns, once in a process, that the old rule has converted a value. */
  public static void notice(String what) {
    Session session = Session.find();
    if (session != null) {
      Core.editionNotice(session.handle(), EditionRules.JAVA_CLASSES, what);
    }
  }
}
