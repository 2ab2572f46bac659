package org.yuanrong.serialization;

/**
 * Keeps Kryo and MessagePack from {@code sun.misc.Unsafe} where the JVM warns of it or denies it
 * (JEP 498). Older JVMs keep that faster way. Both ways write the same bytes.
 */
final class UnsafeAccess {
  private static final int FIRST_RESTRICTED_JAVA = 23;

  static {
    String version = System.getProperty("java.specification.version");
    if (!version.startsWith("1.") && Integer.parseInt(version) >= FIRST_RESTRICTED_JAVA) {
      initializeWith("com.esotericsoftware.kryo.kryo5.util.Util", "kryo.unsafe", "false");
      initializeWith("org.msgpack.core.buffer.MessageBuffer", "msgpack.universal-buffer", "true");
    }
  }

  private UnsafeAccess() {}

  /** Must be called before either library is first used. */
  static void configure() {}

  /**
   * Each library reads its property once. It is removed again, so that a program's own copy of the
   * library keeps its default. A property that the program has set wins.
   */
  private static void initializeWith(String type, String property, String value) {
    if (System.getProperties().putIfAbsent(property, value) != null) {
      return;
    }
    try {
      Class.forName(type);
    } catch (ClassNotFoundException e) {
      throw new NoClassDefFoundError(type);
    } finally {
      System.clearProperty(property);
    }
  }
}
