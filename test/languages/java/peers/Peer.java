package peers;

import java.lang.reflect.InvocationTargetException;
import java.nio.ByteBuffer;
import java.nio.file.Files;
import java.nio.file.Paths;
import java.util.Arrays;
import java.util.Collections;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import org.yuanrong.api.YR;
import org.yuanrong.call.CppInstanceHandler;
import org.yuanrong.call.PyInstanceHandler;
import org.yuanrong.exception.YRException;
import org.yuanrong.function.CppInstanceMethod;
import org.yuanrong.function.PyInstanceMethod;
import org.yuanrong.runtime.client.ObjectRef;

/** What the other languages call in Java. */
public class Peer {
  public static class Point {
    public int x;
    public String name;
  }

  public static long add(long a, long b) {
    return a + b;
  }

  public static double half(double x) {
    return x / 2;
  }

  public static String greet(String name) {
    return "hello " + name;
  }

  public static List<Integer> reverse(List<Integer> numbers) {
    Collections.reverse(numbers);
    return numbers;
  }

  public static Map<String, Integer> lengths(Map<String, int[]> lists) {
    Map<String, Integer> all = new HashMap<>();
    lists.forEach((name, numbers) -> all.put(name, numbers.length));
    return all;
  }

  public static byte[] flip(byte[] bytes) {
    byte[] flipped = new byte[bytes.length];
    for (int k = 0; k < bytes.length; k++) {
      flipped[k] = bytes[bytes.length - 1 - k];
    }
    return flipped;
  }

  public static Point shift(Point point) {
    point.x++;
    return point;
  }

  public static int total(List<ObjectRef> refs) throws YRException {
    int sum = 0;
    for (ObjectRef ref : refs) {
      sum += (Integer) YR.get(ref);
    }
    return sum;
  }

  public static List<ObjectRef> boxed(int n) throws YRException {
    return Arrays.asList(YR.put(n));
  }

  public static int fail() {
    throw new IllegalStateException("out of cheese");
  }

  public static int bump_python(PyInstanceHandler counter) throws YRException {
    return (Integer) YR.get(counter.function(PyInstanceMethod.of("add", int.class)).invoke(1));
  }

  public static int bump_cpp(CppInstanceHandler counter) throws YRException {
    return (Integer) YR.get(counter.function(CppInstanceMethod.of("add", int.class)).invoke(1));
  }

  public static ByteBuffer block(int size) {
    byte[] bytes = new byte[size];
    Arrays.fill(bytes, (byte) 7);
    return ByteBuffer.wrap(bytes);
  }

  /** See python/peer.py. */
  public static String where(ByteBuffer buffer) throws Exception {
    long address = address(buffer);
    for (String line : Files.readAllLines(Paths.get("/proc/self/maps"))) {
      String[] words = line.replaceFirst("-", " ").split(" +");
      long start = Long.parseUnsignedLong(words[0], 16);
      if (line.contains("memfd:") && start <= address && address < Long.parseLong(words[1], 16)) {
        return words[5] + "+" + (Long.parseLong(words[3], 16) + address - start);
      }
    }
    throw new IllegalStateException("the bytes are a private copy");
  }

  public static void check(String language, String topic) throws Throwable {
    try {
      Caller.class.getMethod(topic).invoke(new Caller(language));
    } catch (InvocationTargetException e) {
      throw e.getCause();
    }
  }

  public static void main(String[] args) throws Throwable {
    YR.init();
    check("python", "instances");
    check("cpp", "instances");
    YR.Finalize();
  }

  private static long address(ByteBuffer buffer) throws ReflectiveOperationException {
    Class<?> type = Class.forName("sun.misc.Unsafe");
    java.lang.reflect.Field only = type.getDeclaredField("theUnsafe");
    only.setAccessible(true);
    Object offset =
        type.getMethod("objectFieldOffset", only.getClass())
            .invoke(only.get(null), java.nio.Buffer.class.getDeclaredField("address"));
    return (Long)
            type.getMethod("getLong", Object.class, long.class)
                .invoke(only.get(null), buffer, offset)
        + buffer.position();
  }
}
