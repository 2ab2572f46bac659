package org.yuanrong;

import org.yuanrong.exception.LibRuntimeException;

/** A metric that only grows. A worker's counter appears in its node's metrics. */
public class CustomCounter {
  private final Series series;

  public CustomCounter(String name, String description, String unit) {
    series = Series.of(true, name, description, unit);
  }

  public void inc(long amount) throws LibRuntimeException {
    if (amount < 0) {
      throw new LibRuntimeException("a counter cannot grow by " + amount + "; use a CustomGauge");
    }
    series.add(amount);
  }

  public long getValue() throws LibRuntimeException {
    return (long) series.get();
  }
}
