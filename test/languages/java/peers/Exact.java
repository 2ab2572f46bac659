package peers;

import java.sql.SQLException;
import java.time.LocalDate;
import java.util.Arrays;
import java.util.Collections;
import java.util.HashMap;
import java.util.List;
import java.util.Set;
import org.yuanrong.api.YR;
import org.yuanrong.exception.YRException;
import org.yuanrong.runtime.client.ObjectRef;

/** Values that have a Java form, for test_java_values.py. */
public class Exact {
  public static class Box {
    public long width;
    public String label;
  }

  public static Box widen(Box box) {
    box.width++;
    return box;
  }

  public static LocalDate day() {
    return LocalDate.of(2020, 2, 29);
  }

  public static List<ObjectRef> putDay() throws YRException {
    return Collections.singletonList(YR.put(day()));
  }

  public static int year(LocalDate day) {
    return day.getYear();
  }

  public static Set<String> view() {
    return new HashMap<>(Collections.singletonMap("key", 1)).keySet();
  }

  public static long[] range(int end) {
    long[] numbers = new long[end];
    Arrays.setAll(numbers, i -> i - 5);
    return numbers;
  }

  public static void fail() throws SQLException {
    throw new SQLException("deadlock", "40001");
  }
}
