package org.yuanrong.runtime;

import java.io.File;
import java.io.IOException;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.WeakHashMap;
import java.util.concurrent.locks.Lock;
import java.util.concurrent.locks.ReentrantLock;
import org.yuanrong.errorcode.ErrorCode;
import org.yuanrong.exception.YRException;
import org.yuanrong.jni.Core;
import org.yuanrong.jni.EditionRules;

/** Uploads the class path of a program that names no code path, once for each class loader. */
final class ProgramCode {
  private final Session session;
  private final long connectedAtMillis = System.currentTimeMillis();
  private final Lock lock = new ReentrantLock(); // a monitor would block a virtual thread's carrier
  private final Map<ClassLoader, Map<List<String>, Upload>> uploads = new WeakHashMap<>();

  ProgramCode(Session session) {
    this.session = session;
  }

  /** Adds the options with which workers load the class path that has a class. */
  void addTo(Settings settings, Class<?> member) throws YRException {
    List<String> entries = ClassPath.ofProgram(member);
    lock.lock();
    try {
      uploads.putIfAbsent(member.getClassLoader(), new HashMap<>());
      Map<List<String>, Upload> ofLoader = uploads.get(member.getClassLoader());
      if (!ofLoader.containsKey(entries)) {
        checkUnchanged(member);
        ofLoader.put(entries, upload(ClassPath.withManifests(entries)));
      }
      Upload upload = ofLoader.get(entries);
      settings.add("env." + ClassPath.PROGRAM_VARIABLE, upload.classPath).add("code", upload.code);
    } finally {
      lock.unlock();
    }
  }

  /** A server's first call may come after its next build has been installed. */
  private void checkUnchanged(Class<?> member) throws YRException {
    String source = ClassPath.sourceOf(member);
    File file = new File(NestedEntries.outerJar(source));
    if (file.isDirectory()) {
      String declaring = member.getName().split("\\$\\$Lambda")[0];
      file = new File(file, declaring.replace('.', '/') + ".class");
    }
    long modified = file.lastModified();
    boolean isRebuilt = modified > connectedAtMillis && modified <= System.currentTimeMillis();
    boolean wasLoadedAtStart =
        member.getClassLoader() == ClassLoader.getSystemClassLoader()
            || NestedEntries.isNested(source);
    if (!isRebuilt || !wasLoadedAtStart) {
      return;
    }
    String text =
        file + " has changed since YR.init, so it may be another build; restart the program";
    if (Core.editionHas(session.handle(), EditionRules.CODE_FOLLOWS)) {
      throw Errors.of(ErrorCode.ERR_USER_CODE_LOAD, text);
    }
    Core.editionNotice(session.handle(), EditionRules.CODE_FOLLOWS, text);
  }

  private Upload upload(List<String> entries) throws YRException {
    try (NestedEntries nested = new NestedEntries()) {
      Settings sources = new Settings();
      for (String entry : entries) {
        sources.add(entry, NestedEntries.isNested(entry) ? nested.extract(entry) : entry);
      }
      Upload upload = new Upload();
      upload.classPath = String.join(":", entries);
      upload.code = Core.uploadClassPath(session.handle(), sources.toArray());
      return upload;
    } catch (IOException e) {
      throw Errors.of(
          ErrorCode.ERR_USER_CODE_LOAD,
          "the program's jar cannot be unpacked: " + e + "; check the folder in java.io.tmpdir");
    }
  }

  private static final class Upload {
    /** The entries, as workers know them. */
    String classPath;

    /** The option that names their packages. */
    String code;
  }
}
