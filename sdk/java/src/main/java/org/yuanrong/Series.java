package org.yuanrong;

import java.util.Map;
import java.util.concurrent.ConcurrentHashMap;
import lombok.AccessLevel;
import lombok.RequiredArgsConstructor;
import org.yuanrong.exception.LibRuntimeException;
import org.yuanrong.exception.YRException;
import org.yuanrong.jni.Tasks;
import org.yuanrong.runtime.Session;

/** The value of a metric, shared by all gauges or counters of this process that have its name. */
@RequiredArgsConstructor(access = AccessLevel.PRIVATE)
final class Series {
  private static final Map<String, Series> ALL = new ConcurrentHashMap<>();

  private final boolean counter;
  private final String name;
  private final String description;
  private final String unit;
  private double value;

  static Series of(boolean counter, String name, String description, String unit) {
    return ALL.computeIfAbsent(
        counter + " " + name, key -> new Series(counter, name, description, unit));
  }

  synchronized double get() {
    return value;
  }

  synchronized void add(double amount) throws LibRuntimeException {
    set(value + amount);
  }

  synchronized void set(double next) throws LibRuntimeException {
    try {
      Session session = Session.current();
      if (session.isWorker()) {
        Tasks.measure(session.handle(), counter, name, description, unit, next);
      }
      value = next;
    } catch (YRException e) {
      throw new LibRuntimeException(e.getErrorCode(), e.getModuleCode(), e.getErrorMessage());
    }
  }
}
