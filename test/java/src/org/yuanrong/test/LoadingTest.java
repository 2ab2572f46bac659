package org.yuanrong.test;

import static org.junit.Assert.assertEquals;
import static org.junit.Assert.assertThrows;
import static org.junit.Assert.assertTrue;

import java.nio.file.Files;
import java.nio.file.Path;
import java.nio.file.Paths;
import java.util.Arrays;
import java.util.Collections;
import java.util.jar.JarEntry;
import java.util.jar.JarOutputStream;
import javax.tools.ToolProvider;
import org.junit.Test;
import org.yuanrong.InvokeOptions;
import org.yuanrong.api.YR;
import org.yuanrong.exception.YRException;
import org.yuanrong.function.JavaFunction;
import org.yuanrong.runtime.client.ObjectRef;

/** Code that the caller does not have, in the code paths of the functions "one" and "two". */
public class LoadingTest extends ClusterTest {
  /** In a package of the worker's own libraries, one of whose classes it replaces. */
  private static final String SOURCE =
      String.join(
          "\n",
          "package org.msgpack.core;",
          "public class MessagePack {",
          "  static class Odd extends Exception { Odd() { super(\"odd\"); } }",
          "  static class Absent {}",
          "  public static String[] version() { return new String[] {\"%s\"}; }",
          "  public static void fail() { throw new IllegalStateException(new Odd()); }",
          "  public static Object incomplete() { return new Absent(); }",
          "}");

  private static ObjectRef call(String function, String method) throws Exception {
    Path jar = Paths.get(function, "lib", "app.jar");
    if (!Files.exists(jar)) {
      Path build = Files.createDirectories(Paths.get("build-" + function));
      Path source =
          Files.write(
              build.resolve("MessagePack.java"), String.format(SOURCE, function).getBytes("UTF-8"));
      assertEquals(
          0,
          ToolProvider.getSystemJavaCompiler()
              .run(null, null, null, "-proc:none", source.toString()));
      Files.createDirectories(jar.getParent());
      try (JarOutputStream out = new JarOutputStream(Files.newOutputStream(jar))) {
        for (String file : Arrays.asList("MessagePack.class", "MessagePack$Odd.class")) {
          out.putNextEntry(new JarEntry("org/msgpack/core/" + file));
          Files.copy(build.resolve(file), out);
        }
      }
    }
    return YR.function(JavaFunction.of("org.msgpack.core.MessagePack", method))
        .setUrn(urn(function))
        .invoke();
  }

  @Test
  public void versionsRunSideBySide() throws Exception {
    assertEquals(
        "[[one], [two]]",
        YR.get(Arrays.asList(call("one", "version"), call("two", "version")), TIMEOUT).toString());
  }

  @Test
  public void aCauseThatTheCallerLacksKeepsItsNameAndStack() throws Exception {
    Throwable thrown = assertFails(2002, "odd", call("one", "fail")).getCause();
    assertEquals(IllegalStateException.class, thrown.getClass());
    assertEquals("org.msgpack.core.MessagePack$Odd: odd", thrown.getCause().toString());
    assertEquals("fail", thrown.getCause().getStackTrace()[0].getMethodName());
  }

  @Test
  public void aMissingDependencyIsNamed() throws Exception {
    assertFails(
        2002,
        "ClassNotFoundException: org.msgpack.core.MessagePack$Absent",
        call("one", "incomplete"));
  }

  @Test
  public void aJvmThatCannotStartSaysWhy() throws Exception {
    InvokeOptions options =
        new InvokeOptions().setEnvVars(Collections.singletonMap("YR_JAVA_OPTIONS", "-Xmx1k"));
    String message =
        assertThrows(
                YRException.class, () -> get(YR.function(Tally::pid).options(options).invoke()))
            .getMessage();
    assertTrue(message, message.contains("heap"));
  }
}
