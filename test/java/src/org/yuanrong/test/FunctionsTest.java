package org.yuanrong.test;

import static org.junit.Assert.assertEquals;
import static org.junit.Assert.assertNull;
import static org.junit.Assert.assertThrows;
import static org.junit.Assert.assertTrue;

import java.io.EOFException;
import java.io.File;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Paths;
import java.util.ArrayList;
import java.util.Arrays;
import java.util.Collections;
import java.util.List;
import org.junit.Test;
import org.yuanrong.CustomCounter;
import org.yuanrong.CustomGauge;
import org.yuanrong.InvokeOptions;
import org.yuanrong.api.InvokeArg;
import org.yuanrong.api.YR;
import org.yuanrong.call.Handler;
import org.yuanrong.call.JavaFunctionHandler;
import org.yuanrong.errorcode.ModuleCode;
import org.yuanrong.exception.LibRuntimeException;
import org.yuanrong.exception.YRException;
import org.yuanrong.function.JavaFunction;
import org.yuanrong.function.JavaInstanceClass;
import org.yuanrong.function.JavaInstanceMethod;
import org.yuanrong.function.YRFunc0;
import org.yuanrong.function.YRFunc1;
import org.yuanrong.libruntime.generated.Libruntime.ApiType;
import org.yuanrong.libruntime.generated.Libruntime.FunctionMeta;
import org.yuanrong.runtime.client.ObjectRef;
import org.yuanrong.serialization.Serializer;

/** Calls without state: by reference, as lambdas, by name. */
public class FunctionsTest extends ClusterTest {
  private static final String TALLY = Tally.class.getName();

  public static String five(long a, double b, String c, boolean d, char e) {
    return a + " " + b + " " + c + " " + d + " " + e;
  }

  public static void touch(String file) throws IOException {
    Files.createFile(Paths.get(file));
  }

  private static JavaFunctionHandler<Integer> named(String type, String method) {
    return YR.function(JavaFunction.of(type, method, int.class)).setUrn(URN);
  }

  @Test
  public void methodReferences() throws Exception {
    assertEquals(6, get(YR.function(Tally::twice).invoke(3)));
    assertEquals(
        "1 2.5 null true x",
        get(YR.function(FunctionsTest::five).invoke(1L, 2.5, null, true, 'x')));
    assertEquals(Long.class, get(YR.function(Tally::pid).invoke()).getClass());
    YR.function(FunctionsTest::touch).invoke("void-call");
    eventually("the void call runs", new File("void-call")::exists);
  }

  @Test
  public void lambdasTakeAlongWhatTheyCapture() throws Exception {
    for (int factor : new int[] {2, 3}) {
      assertEquals(7 * factor, get(YR.function((Integer n) -> n * factor).invoke(7)));
    }
    Tally tally = new Tally();
    tally.add(10);
    assertEquals(11, get(YR.function(tally::add).invoke(1)));
    assertEquals(12, get(YR.function(Tally::add).invoke(tally, 2)));
    assertEquals(0, get(YR.function(Tally::add).invoke(0)));
  }

  @Test
  public void argumentsAreCheckedAtOnce() {
    assertFails(
        1001,
        "you should input:1 parameter(s), actually get:2",
        () -> YR.function(Tally::twice).invoke(1, 2));
    assertFails(1001, "wrong parameter type", () -> YR.function(Long::signum).invoke(1));
    assertFails(
        1001, "wrong parameter type", () -> YR.function(Tally::twice).invoke((Object[]) null));
    YRFunc0<Integer> anonymous =
        new YRFunc0<Integer>() {
          @Override
          public Integer apply() {
            return 1;
          }
        };
    assertFails(
        1001, "neither a method reference nor a lambda", () -> YR.function(anonymous).invoke());
  }

  @Test
  public void byName() throws Exception {
    assertEquals(2, get(named(TALLY, "twice").invoke(1)));
    assertEquals(24, get(named(TALLY, "twice").invoke("12")));
    assertFails(
        3003, "ClassNotFoundException: no.Such is in none of /", named("no.Such", "f").invoke());
    assertFails(3003, "Failed to find user-definded method", named(TALLY, "thrice").invoke());
    assertFails(3003, "takes 1 argument(s), and got 0", named(TALLY, "twice").invoke());
    assertFails(
        3003,
        "expected int, got str: Cannot deserialize value of type",
        named(TALLY, "twice").invoke("x"));
    assertFails(
        4005,
        "expected java.util.ArrayList, got int: Cannot deserialize value of type",
        YR.function(JavaFunction.of(TALLY, "twice", ArrayList.class)).setUrn(URN).invoke(1));
  }

  @Test
  public void overloads() throws Exception {
    JavaFunctionHandler<Object> kind = YR.function(JavaFunction.of(TALLY, "kind")).setUrn(URN);
    assertEquals(
        Arrays.asList("int", "double", "String"),
        YR.get(Arrays.asList(kind.invoke(1), kind.invoke(1.0), kind.invoke(YR.put("1"))), TIMEOUT));
    assertEquals("int", get(YR.function((YRFunc1<Integer, String>) Tally::kind).invoke(1)));
    assertEquals("String", get(YR.function((YRFunc1<String, String>) Tally::kind).invoke("1")));
  }

  @Test
  public void aFunctionMustHaveCode() throws Exception {
    assertFails(
        1001, "function urn format is wrong", () -> named(TALLY, "twice").setUrn("abc").invoke(1));
    assertFails(1015, "invalid function", named(TALLY, "twice").setUrn(urn("none")).invoke(1));
    assertFails(1015, "invalid function", YR.function(JavaFunction.of(TALLY, "twice")).invoke(1));
    assertFails(
        1015,
        "invalid function",
        YR.instance(JavaInstanceClass.of(TALLY))
            .invoke()
            .function(JavaInstanceMethod.of("add"))
            .invoke(1));
  }

  @Test
  public void nestedCallsFindTheCodeOfTheirCaller() throws Exception {
    assertEquals(8, get(YR.function(Tally::nested).invoke(4)));
    assertEquals(8, get(named(TALLY, "nested").invoke(4)));
  }

  @Test
  public void anExceptionArrivesWithItsClassAndStack() throws Exception {
    ObjectRef failed = YR.function(Tally::outOfBounds).invoke();
    YRException e =
        assertFails(2002, "throwable: java.lang.IndexOutOfBoundsException: seven", failed);
    assertEquals(ModuleCode.RUNTIME_INVOKE, e.getModuleCode());
    assertTrue(e.getMessage(), e.getMessage().contains("runtime-"));
    assertEquals(IndexOutOfBoundsException.class, e.getCause().getClass());
    assertEquals(1, e.getCause().getStackTrace().length);
    assertEquals("outOfBounds", e.getCause().getStackTrace()[0].getMethodName());

    Throwable nested =
        assertFails(
                2002,
                "seven",
                YR.function(
                        () -> {
                          return YR.get(YR.function(Tally::outOfBounds).invoke());
                        })
                    .invoke())
            .getCause();
    assertEquals(IndexOutOfBoundsException.class, nested.getClass());
    assertEquals(2, nested.getStackTrace().length);
    assertTrue(
        assertThrows(YRException.class, () -> get(YR.function(Tally::twice).invoke(failed)))
            .getMessage()
            .contains("seven"));
  }

  @Test
  public void causesAndMessagesSurvive() throws Exception {
    String message = "größe 😀\nCaused by: nothing\n\tat no.Where(x)";
    YRFunc0<Object> thrower =
        () -> {
          throw new IllegalStateException(message, new EOFException());
        };
    Throwable cause = assertFails(2002, "😀", YR.function(thrower).invoke()).getCause();
    assertEquals(message, cause.getMessage());
    assertEquals(EOFException.class, cause.getCause().getClass());
  }

  @Test
  public void variablesReachTheWorkerAndItsChildren() throws Exception {
    for (String value : Arrays.asList("a=b", "grün")) {
      InvokeOptions options =
          new InvokeOptions().setEnvVars(Collections.singletonMap("COLOUR", value));
      assertEquals(value, get(YR.function(Tally::variable).options(options).invoke("COLOUR")));
      YRFunc0<Integer> child =
          () -> new ProcessBuilder("sh", "-c", "test $COLOUR = " + value).start().waitFor();
      assertEquals(0, get(YR.function(child).options(options).invoke()));
    }
    assertNull(get(YR.function(Tally::variable).invoke("COLOUR")));
  }

  @Test
  public void theRuntimeSpeaksInIds() throws Exception {
    org.yuanrong.runtime.Runtime runtime = YR.getRuntime();
    FunctionMeta meta =
        Handler.getFunctionMeta((YRFunc1<Integer, Integer>) Tally::twice, ApiType.Function)
            .toBuilder()
            .setFunctionID("default/0-test-java/$latest")
            .build();
    assertEquals("(I)I", meta.getSignature());
    List<String> ids =
        Arrays.asList(
            runtime.invokeByName(
                meta, Arrays.asList(new InvokeArg(Serializer.serialize(21))), new InvokeOptions()));
    assertEquals(ids, runtime.wait(ids, 1, TIMEOUT).getReadyIds());
    assertEquals(42L, get(new ObjectRef(ids.get(0), long.class)));
    runtime.decreaseReference(ids);
    assertEquals(2, get(runtime.invokeJavaByName(meta, new InvokeOptions(), 1)));
  }

  @Test
  public void gaugesAndCounters() throws Exception {
    YRFunc0<String> measure =
        () -> {
          CustomGauge depth = new CustomGauge("java_depth", "of the queue", "items");
          depth.set(5);
          depth.dec(1.5);
          new CustomCounter("java_seen", "", "").inc(3);
          return depth.getValue() + " " + new CustomCounter("java_seen", "", "").getValue();
        };
    assertEquals("3.5 3", get(YR.function(measure).invoke()));
    assertThrows(LibRuntimeException.class, () -> new CustomCounter("java_seen", "", "").inc(-1));
  }
}
