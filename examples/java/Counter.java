/** An ordinary class: it needs nothing of yr to become an instance. */
public class Counter {
  private int total;

  public int add(int amount) {
    total += amount;
    return total;
  }
}
