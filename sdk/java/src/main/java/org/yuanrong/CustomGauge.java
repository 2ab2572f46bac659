package org.yuanrong;

import org.yuanrong.exception.LibRuntimeException;

/** A metric that goes up and down. A worker's gauge appears in its node's metrics. */
public class CustomGauge {
  private final Series series;

  public CustomGauge(String name, String description, String unit) {
    series = Series.of(false, name, description, unit);
  }

  public void set(double value) throws LibRuntimeException {
    series.set(value);
  }

  public void inc(double amount) throws LibRuntimeException {
    series.add(amount);
  }

  public void dec(double amount) throws LibRuntimeException {
    series.add(-amount);
  }

  public double getValue() throws LibRuntimeException {
    return series.get();
  }
}
