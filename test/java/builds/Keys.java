import java.lang.reflect.Field;
import java.util.ArrayList;
import java.util.Arrays;
import java.util.List;
import org.yuanrong.ExistenceOpt;
import org.yuanrong.api.YR;
import org.yuanrong.exception.YRException;

/** Writes or reads a key for each class in Rows, which test_java_builds.py generates. */
public final class Keys {
  public static void main(String[] args) throws Exception {
    YR.init();
    for (String name : Arrays.asList(args).subList(1, args.length)) {
      Class<?> row = Class.forName("Rows$" + name);
      Object value = row.getDeclaredMethod("value").invoke(null);
      try {
        if (args[0].equals("write")) {
          YR.kv().write(name, value, ExistenceOpt.NONE);
        } else if (args[0].equals("bytes")) {
          System.out.println(name + ": " + Arrays.toString(YR.kv().get(name)));
        } else {
          Object read = YR.kv().read(name, 0, value.getClass());
          System.out.println(
              name + ": " + (describe(read).equals(describe(value)) ? "equal" : describe(read)));
        }
      } catch (YRException e) {
        System.out.println(name + ": " + e.getErrorCode().getValue() + " " + e.getErrorMessage());
      }
    }
    YR.Finalize();
  }

  /** Spells a value with its classes, and with its fields sorted by name. */
  private static String describe(Object value) throws IllegalAccessException {
    if (value == null) {
      return "null";
    }
    List<String> parts = new ArrayList<>();
    if (value instanceof Iterable) {
      for (Object element : (Iterable<?>) value) {
        parts.add(describe(element));
      }
    } else if (value.getClass().getName().startsWith("Rows") && !(value instanceof Enum)) {
      for (Field field : value.getClass().getDeclaredFields()) {
        field.setAccessible(true);
        parts.add(field.getName() + "=" + describe(field.get(value)));
      }
      parts.sort(null);
    } else {
      parts.add(Arrays.deepToString(new Object[] {value}));
    }
    return value.getClass().getSimpleName() + parts;
  }
}
