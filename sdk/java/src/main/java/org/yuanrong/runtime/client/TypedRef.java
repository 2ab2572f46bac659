package org.yuanrong.runtime.client;

import java.lang.reflect.Type;
import java.util.concurrent.CompletableFuture;
import org.yuanrong.exception.YRException;
import org.yuanrong.runtime.Session;
import org.yuanrong.runtime.util.Constants;

/**
 * A reference whose value is a {@code T}. It comes from a handler's {@code call}, or from {@link
 * ObjectRef#as}.
 *
 * <pre>{@code
 * TypedRef<Integer> nine = YR.function(Maths::square).call(3);
 * int value = nine.get();
 * nine.future().thenAccept(System.out::println);
 * }</pre>
 */
@SuppressWarnings("unchecked")
public final class TypedRef<T> extends ObjectRef {
  TypedRef(byte[] id, Class<?> type, Type genericType) {
    super(id, type, genericType);
  }

  @Override
  public T get() throws YRException {
    return (T)
        Session.current().objects().getByEdition(this, Constants.DEFAULT_GET_DATA_TIMEOUT_SEC);
  }

  @Override
  public T get(int timeoutSec) throws YRException {
    return (T) Session.current().objects().get(this, timeoutSec);
  }

  @Override
  public CompletableFuture<T> future() {
    return Futures.of(this);
  }
}
