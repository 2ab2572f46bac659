package peers;

/** The class that other languages make instances of. */
public class Counter {
  private int count;

  public Counter(int count) {
    this.count = count;
  }

  public int add(int n) {
    count += n;
    return count;
  }
}
