package org.yuanrong.call;

import java.lang.reflect.ParameterizedType;
import java.lang.reflect.Type;
import java.nio.charset.StandardCharsets;
import java.util.Iterator;
import java.util.NoSuchElementException;
import org.yuanrong.errorcode.ErrorCode;
import org.yuanrong.exception.UncheckedYRException;
import org.yuanrong.exception.YRException;
import org.yuanrong.runtime.Cleaner;
import org.yuanrong.runtime.Session;
import org.yuanrong.runtime.client.ObjectRef;
import org.yuanrong.runtime.client.TypedRef;
import org.yuanrong.runtime.util.Constants;

/**
 * The items of one call of a generator, in any language. One thread iterates, once; any thread may
 * close.
 *
 * <pre>{@code
 * try (Items<String> lines = YR.function(Logs::lines).items(String.class, path)) {
 *   for (String line : lines) {
 *     System.out.println(line);
 *   }
 * }
 * }</pre>
 *
 * <p>The generator's error follows the items before it, as an {@link UncheckedYRException}.
 */
public final class Items<T> implements Iterator<T>, Iterable<T>, AutoCloseable {
  private final Session session;
  private final byte[] id;
  private final Class<T> type;
  private final Type genericType;
  private final Cleaner.Cleanable closer;

  /**
   * What hasNext has taken. Being volatile, its write keeps this object reachable during the wait.
   */
  private volatile TypedRef<T> ahead;

  Items(Session session, ObjectRef call, Class<T> type) {
    byte[] generator = call.getObjId().getBytes(StandardCharsets.UTF_8);
    this.session = session;
    this.type = type;
    id = generator;
    genericType = withTypeArguments(type, call.valueType());
    closer = Cleaner.register(this, () -> session.engine().closeItems(generator));
  }

  /**
   * Waits for the next item, and returns a reference to it without reading it; null after the last
   * one. If the generator fails, the last reference has its error.
   *
   * @throws YRException 4005 after the timeout; -1 is no limit
   */
  public TypedRef<T> nextRef(int timeoutSec) throws YRException {
    TypedRef<T> item = ahead;
    if (item == null) {
      byte[] next = session.engine().nextItem(id, Session.millis(timeoutSec, "nextRef"));
      if (next == null) {
        close();
        return null;
      }
      item = ObjectRef.adopt(session, next, type, genericType);
    }
    ahead = null;
    return item;
  }

  @Override
  public boolean hasNext() {
    try {
      ahead = nextRef(Constants.NO_TIMEOUT);
      return ahead != null;
    } catch (YRException e) {
      throw new UncheckedYRException(e);
    }
  }

  @Override
  @SuppressWarnings("unchecked")
  public T next() {
    if (!hasNext()) {
      throw new NoSuchElementException("the generator has no more items");
    }
    TypedRef<T> item = ahead;
    ahead = null;
    try {
      T value = (T) session.objects().get(item, Constants.NO_TIMEOUT);
      item.release();
      return value;
    } catch (YRException e) {
      if (ErrorCode.ERR_INTERRUPTED.equals(e.getErrorCode())) {
        ahead = item;
      }
      throw new UncheckedYRException(e);
    }
  }

  @Override
  public Iterator<T> iterator() {
    return this;
  }

  /**
   * Drops the remaining items, and stops the generator at its next one. The garbage collector does
   * so too.
   */
  @Override
  public void close() {
    closer.clean();
  }

  /**
   * For {@code List.class} and a method that returns {@code Iterator<List<Long>>}, returns {@code
   * List<Long>}.
   */
  private static Type withTypeArguments(Class<?> type, Type returned) {
    if (returned instanceof ParameterizedType) {
      Type item = ((ParameterizedType) returned).getActualTypeArguments()[0];
      if (item instanceof ParameterizedType && ((ParameterizedType) item).getRawType() == type) {
        return item;
      }
    }
    return type;
  }
}
