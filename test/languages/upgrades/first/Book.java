import java.util.ArrayList;
import java.util.List;

/** The instance of test_upgrades.py in the first build. */
public class Book {
  static class Payment {
    String from;
    String to;
  }

  int cents;
  List<Payment> payments = new ArrayList<>();

  public String add() {
    Payment payment = new Payment();
    payment.from = "ada";
    payment.to = "bob";
    payments.clear();
    payments.add(payment);
    return String.valueOf(++cents);
  }

  public String show() {
    return "first " + cents;
  }

  public String pid() {
    return Main.pid();
  }
}
