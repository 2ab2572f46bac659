package org.yuanrong.serialization;

import com.esotericsoftware.kryo.kryo5.util.MapReferenceResolver;
import java.util.Arrays;

/** Kryo's table of shared objects, which also finds cycles and measures the graph as a tree. */
@SuppressWarnings("rawtypes") // as in Kryo's interface
final class GraphReferences extends MapReferenceResolver {
  /** How many objects MessagePack may repeat, since it has no references. */
  private static final double MAX_REPEATED = 1e7;

  boolean cyclic;

  /** The objects written so far, with each shared one counted at every use. */
  private double treeSize;

  /** By ID, an object's share of {@link #treeSize}. It is negative until the object is complete. */
  private double[] sizes = new double[16];

  @Override
  public int addWrittenObject(Object object) {
    int id = super.addWrittenObject(object);
    if (id == sizes.length) {
      sizes = Arrays.copyOf(sizes, 2 * id);
    }
    sizes[id] = 0;
    return id;
  }

  /** Begins the contents of the object that was added last, and returns its ID. */
  int enter() {
    int id = writtenObjects.size - 1;
    sizes[id] = - ++treeSize;
    return id;
  }

  void leave(int id) {
    sizes[id] += treeSize + 1;
  }

  @Override
  public int getWrittenId(Object object) {
    int id = super.getWrittenId(object);
    if (id >= 0) {
      cyclic |= sizes[id] < 0;
      treeSize = Math.min(treeSize + Math.max(0, sizes[id]), 1e15);
    }
    return id;
  }

  boolean fitsInTree() {
    return !cyclic && treeSize - writtenObjects.size < MAX_REPEATED;
  }

  @Override
  public Object getReadObject(Class type, int id) {
    Object object = super.getReadObject(type, id);
    if (object == null) {
      throw new Refusal(
          "a "
              + type.getName()
              + " contains itself, but can only be made after its contents;"
              + " pass an ordinary object of that cycle instead");
    }
    return object;
  }

  @Override
  public void reset() {
    if (sizes.length > 16) { // clearing a grown table would slow down every later value
      sizes = new double[16];
      writtenObjects.clear(32);
    }
    super.reset();
    cyclic = false;
    treeSize = 0;
  }
}
