package org.yuanrong.serialization;

import lombok.AccessLevel;
import lombok.RequiredArgsConstructor;
import org.yuanrong.jni.Core;
import org.yuanrong.jni.EditionRules;
import org.yuanrong.runtime.Session;

/** The rule java-classes of this thread's session. Not for programs. */
@RequiredArgsConstructor(access = AccessLevel.PRIVATE)
public final class JavaClassesRule {
  /** The last answer, because asking the core costs a tenth of a small value. */
  private static volatile JavaClassesRule last = new JavaClassesRule(null, false);

  private final Session session;
  private final boolean applies;

  /** Returns whether a value that cannot keep its class is an error, instead of being converted. */
  public static boolean applies() {
    Session session = Session.find();
    JavaClassesRule known = last;
    if (known.session != session) {
      known =
          new JavaClassesRule(
              session, session != null && session.engine().editionHas(EditionRules.JAVA_CLASSES));
      last = known;
    }
    return known.applies;
  }

  /** Warns, once in a process, that the old rule has converted a value. */
  public static void notice(String what) {
    Session session = Session.find();
    if (session != null) {
      Core.editionNotice(session.handle(), EditionRules.JAVA_CLASSES, what);
    }
  }
}
