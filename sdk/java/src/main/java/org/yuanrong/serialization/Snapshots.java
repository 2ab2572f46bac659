package org.yuanrong.serialization;

import java.util.AbstractMap;
import java.util.AbstractSet;
import java.util.ArrayList;
import java.util.Collection;
import java.util.ConcurrentModificationException;
import java.util.Iterator;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.Set;
import java.util.concurrent.ConcurrentHashMap;

/**
 * Copies of collections, for serializers that take the size first and the elements afterwards. If
 * another thread made the two disagree, the rest of the value would be read as something else.
 */
final class Snapshots {
  private Snapshots() {}

  /**
   * Returns the present contents of a map or a collection that Kryo writes.
   *
   * @throws ConcurrentModificationException if it is not concurrent, and changes meanwhile
   */
  static Object of(Object container) {
    if (container instanceof ConcurrentHashMap) {
      // Its iterator may return a key twice, and a map drops the repetition.
      return new LinkedHashMap<>((Map<?, ?>) container);
    }
    if (container instanceof Map) {
      return new Entries<>((Map<?, ?>) container);
    }
    return copy((Collection<?>) container);
  }

  /** Iterates, because {@code toArray} would not notice a change. */
  static <T> List<T> copy(Collection<T> collection) {
    int size = collection.size();
    List<T> copy = new ArrayList<>(size);
    for (T element : collection) {
      copy.add(element);
    }
    if (copy.size() != size || collection.size() != size) {
      throw new ConcurrentModificationException();
    }
    return copy;
  }

  /** The entries of a map, without hashing its keys again. */
  static final class Entries<K, V> extends AbstractMap<K, V> {
    final Map<K, V> original;
    private final List<Entry<K, V>> entries;

    Entries(Map<K, V> original) {
      this.original = original;
      entries = copy(original.entrySet());
    }

    @Override
    public Set<Entry<K, V>> entrySet() {
      return new AbstractSet<Entry<K, V>>() {
        @Override
        public Iterator<Entry<K, V>> iterator() {
          return entries.iterator();
        }

        @Override
        public int size() {
          return entries.size();
        }
      };
    }
  }
}
