import java.util.List;
import java.util.Map;

/** The instance of test_upgrades.py in the second build. */
public class Book {
  static class Payment {
    String to;
    String from;
  }

  String currency = "EUR";
  List<Payment> payments;
  long amount;

  static void yrConvert(Map<String, Object> fields) {
    if (!"strict".equals(System.getenv("MODE"))) {
      fields.put("amount", (long) (int) fields.remove("cents"));
    }
  }

  public void yrRecover() {
    if ("fail".equals(System.getenv("MODE"))) {
      throw new IllegalStateException("no database");
    }
  }

  public String add() {
    return String.valueOf(++amount);
  }

  public String show() {
    Payment last = payments.get(0);
    return "second " + amount + " " + currency + ", " + last.from + " pays " + last.to;
  }

  public String pid() {
    return Main.pid();
  }
}
