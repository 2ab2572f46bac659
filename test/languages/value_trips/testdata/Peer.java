package values;

import java.io.File;
import java.util.ArrayList;
import java.util.Collections;
import java.util.List;
import org.yuanrong.ExistenceOpt;
import org.yuanrong.actors.Actor;
import org.yuanrong.api.YR;
import org.yuanrong.function.CppFunction;
import org.yuanrong.function.GoFunction;
import org.yuanrong.function.JavaFunction;
import org.yuanrong.function.PyFunction;
import org.yuanrong.runtime.client.ObjectRef;
import org.yuanrong.tasks.Task;

/** The fixed part of Java's program. */
public class Peer {
  public static String act(String action, int index, String language, String place, String text)
      throws Exception {
    Class<?> type = record(index);
    switch (action) {
      case "pass":
        return (String)
            YR.get(call(language, place, "show" + index, String.class, Words.parse(type, text)));
      case "fetch":
        return Words.show(YR.get(call(language, place, "make" + index, type, text)));
      case "write":
        YR.kv().write(place, Words.parse(type, text), ExistenceOpt.NONE);
        return "";
      case "read":
        return Words.show(YR.kv().read(place, 10, type));
      case "take":
        Object[] arguments = new Object[index + 1];
        arguments[index] = Words.parse(type, text);
        return inPython(place, action, String.class, arguments);
      default:
        return Words.show(inPython(place, action, type, text));
    }
  }

  public static List<ObjectRef> put(int index, String text) throws Exception {
    return new ArrayList<>(Collections.singleton(YR.put(Words.parse(record(index), text))));
  }

  /** Saves the instance, and returns its process ID. */
  static int save() throws Exception {
    YR.saveState();
    return Integer.parseInt(new File("/proc/self").getCanonicalFile().getName());
  }

  private static Class<?> record(int index) throws ClassNotFoundException {
    return Class.forName("values.Generated$T" + index);
  }

  private static ObjectRef call(String language, String urn, String name, Class<?> result, Object v)
      throws Exception {
    switch (language) {
      case "cpp":
        return YR.function(CppFunction.of(name, result)).setUrn(urn).invoke(v);
      case "go":
        return YR.function(GoFunction.of(name, result, 1)).setUrn(urn).invoke(v);
      case "java":
        return YR.function(JavaFunction.of("values.Generated", name, result)).setUrn(urn).invoke(v);
      default:
        return YR.function(PyFunction.of("generated", name, result)).setUrn(urn).invoke(v);
    }
  }

  private static <R> R inPython(String place, String name, Class<R> result, Object... arguments)
      throws Exception {
    if (place.equals("actor")) {
      return Actor.named("Desk", "java").call(name, result, arguments);
    }
    return Task.find("values", name, result).start(arguments).result();
  }
}
