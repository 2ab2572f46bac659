package org.yuanrong.call;

import org.yuanrong.InvokeOptions;
import org.yuanrong.exception.YRException;
import org.yuanrong.runtime.ItemOptions;
import org.yuanrong.runtime.Session;
import org.yuanrong.runtime.client.ObjectRef;
import org.yuanrong.runtime.client.TypedRef;

/**
 * The base of the classes that call a function or a method, of any language, which returns an
 * {@code R}.
 */
public abstract class ResultHandler<R> extends Handler {
  InvokeOptions options; // null: the defaults

  ResultHandler() {}

  /** Starts the call like {@code invoke}, and returns a typed reference to its result. */
  @SuppressWarnings("unchecked")
  public TypedRef<R> call(Object... args) throws YRException {
    return (TypedRef<R>) start(options, args);
  }

  /**
   * Starts a call of a generator, which in Java is a method that returns an {@code Iterator}. It
   * pauses while 64 items or 16 MiB have not been taken.
   */
  public <T> Items<T> items(Class<T> itemType, Object... args) throws YRException {
    return items(0, itemType, args);
  }

  /** The same, but the generator pauses while {@code window} items have not been taken. */
  public <T> Items<T> items(int window, Class<T> itemType, Object... args) throws YRException {
    return new Items<>(Session.current(), start(new ItemOptions(options, window), args), itemType);
  }

  abstract ObjectRef start(InvokeOptions options, Object[] args) throws YRException;
}
