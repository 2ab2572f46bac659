package peers;

import java.nio.ByteBuffer;
import java.util.ArrayList;
import java.util.Arrays;
import java.util.Collections;
import java.util.HashMap;
import java.util.List;
import java.util.Objects;
import org.yuanrong.api.YR;
import org.yuanrong.call.CppInstanceHandler;
import org.yuanrong.call.InstanceHandler;
import org.yuanrong.call.PyInstanceHandler;
import org.yuanrong.exception.YRException;
import org.yuanrong.function.CppFunction;
import org.yuanrong.function.CppInstanceClass;
import org.yuanrong.function.PyFunction;
import org.yuanrong.function.PyInstanceClass;
import org.yuanrong.runtime.client.ObjectRef;

/** Java as the caller of another language. */
public class Caller {
  private final boolean cpp;
  private final String urn;

  Caller(String language) {
    cpp = language.equals("cpp");
    urn = "sn:cn:yrk:default:function:0-peers-" + language + ":$latest";
  }

  public void values() throws YRException {
    expect((1L << 62) - 1, "add", 1L << 62, -1);
    expect(1.5, "half", 3.0);
    expect("hello größe 😀", "greet", "größe 😀");
    expect(new ArrayList<>(Arrays.asList(3, 2, 1)), "reverse", Arrays.asList(1, 2, 3));
    expect(new int[100000], "reverse", new int[100000]);
    expect(
        new HashMap<>(Collections.singletonMap("a", 2)),
        "lengths",
        Collections.singletonMap("a", new int[2]));
    expect(new byte[] {-1, 0}, "flip", new byte[] {0, -1});
  }

  public void references() throws YRException {
    ObjectRef five = YR.put(5);
    expect(15, "add", start(int.class, "add", five, five), five);
    expect(3, "total", Arrays.asList(YR.put(1), YR.put(2)));
    List<?> boxed = (List<?>) YR.get(start(List.class, "boxed", 4));
    same(4, YR.get((ObjectRef) boxed.get(0)));
  }

  public void instances() throws YRException {
    if (cpp) {
      CppInstanceHandler theirs =
          YR.instance(CppInstanceClass.of("Counter", "create")).setUrn(urn).invoke(YR.put(1));
      same(2, Peer.bump_cpp(theirs));
      same(3, Peer.bump_cpp(theirs));
      theirs.terminate();
    } else {
      PyInstanceHandler theirs =
          YR.instance(PyInstanceClass.of("peer", "Counter")).setUrn(urn).invoke(YR.put(1));
      same(2, Peer.bump_python(theirs));
      same(3, Peer.bump_python(theirs));
      theirs.terminate();
    }
    InstanceHandler ours = YR.instance(Counter::new).invoke(10);
    expect(11, "bump_java", ours);
    ours.terminate();
  }

  public void arrays() throws Exception {
    ByteBuffer block = Peer.block(8 << 20);
    for (ObjectRef ref :
        Arrays.asList(start(ByteBuffer.class, "block", block.capacity()), YR.put(block))) {
      ref.setByteBuffer(false); // else what was put from the heap is read back onto it
      ByteBuffer view = (ByteBuffer) YR.get(ref);
      same(block, view);
      expect(Peer.where(view), "where", ref);
    }
    YR.get(start(String.class, "where", block)); // throws of a private copy
  }

  public void errors() throws YRException {
    expectError(2002, "out of cheese", "fail");
    expectError(cpp ? 2002 : 2001, "missing", "missing");
    expectError(2002, cpp ? "expected double, got str" : "'str' and 'int'", "half", "two");
    expectError(4005, "expected int, got str", "greet", "two");
  }

  private ObjectRef start(Class<?> type, String name, Object... args) throws YRException {
    return cpp
        ? YR.function(CppFunction.of(name, type)).setUrn(urn).invoke(args)
        : YR.function(PyFunction.of("peer", name, type)).setUrn(urn).invoke(args);
  }

  private void expect(Object result, String name, Object... args) throws YRException {
    same(result, YR.get(start(result.getClass(), name, args)));
  }

  private void expectError(int code, String text, String name, Object... args) throws YRException {
    try {
      same("an error", YR.get(start(int.class, name, args)));
    } catch (YRException e) {
      if (e.getErrorCode().getValue() != code || !e.getMessage().contains(text)) {
        throw e;
      }
    }
  }

  private static void same(Object expected, Object got) {
    if (!Objects.deepEquals(expected, got)) {
      throw new AssertionError("expected " + expected + ", got " + got);
    }
  }
}
