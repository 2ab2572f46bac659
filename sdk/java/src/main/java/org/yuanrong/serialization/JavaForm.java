package org.yuanrong.serialization;

import java.lang.reflect.Array;
import java.lang.reflect.Type;
import java.nio.ByteBuffer;
import org.yuanrong.runtime.client.ObjectRef;

/**
 * The buffer beside a MessagePack body from which Java restores values exactly. Other readers
 * ignore it. Not for programs.
 *
 * <p>It has the byte 0xc1, the number of values in one byte, a tag for each value, and then, if a
 * tag needs it, one {@link Graph} of an array with an element for each value, and since 0.6 a last
 * one with the {@link FieldList}s.
 */
public final class JavaForm {
  static final byte MAGIC = (byte) 0xc1;
  static final int HEAD = 2;
  static final int MAX_VALUES = 255;

  /** The MessagePack says all. */
  static final byte PLAIN = 0;

  /**
   * The tags from 1 on: the MessagePack is read as this class. jni/numbers.cpp knows the arrays.
   */
  static final Class<?>[] TAGGED = {
    null,
    double[].class,
    float[].class,
    long[].class,
    int[].class,
    short[].class,
    Long.class,
    Float.class,
    Short.class,
    Byte.class,
    ByteBuffer.class
  };

  /** By tag, the bytes of an element of the arrays above. */
  private static final int[] WIDTHS = {0, 8, 4, 8, 4, 2};

  /** The graph has the value. */
  static final byte GRAPH = 32;

  /** The graph has the value, and the MessagePack has nil in its place. */
  static final byte GRAPH_ONLY = 33;

  /** The graph has three texts instead: the value's class, the fallback, and the reason. */
  static final byte REFUSED = 34;

  /** By tag, the form of one value without a graph. Never changed. */
  private static final byte[][] SINGLE = new byte[TAGGED.length][];

  static {
    for (byte tag = 0; tag < SINGLE.length; tag++) {
      SINGLE[tag] = new byte[] {MAGIC, 1, tag};
    }
  }

  final byte[] tags;

  /** Null unless a tag needs it. */
  Graph.Written graph;

  private Object[] elements;

  /** Serializes the values that are tagged {@link #GRAPH}, and tags those that are refused. */
  JavaForm(Object[] values, byte[] tags, boolean followsEdition) {
    this.tags = tags;
    for (int i = 0; i < tags.length; i++) {
      if (tags[i] == GRAPH) {
        elements = elements == null ? new Object[tags.length + 1] : elements;
        elements[i] = values[i];
        if (values[i].getClass() == Object.class) {
          refuse(i, new Refusal("it has only an identity, which no copy would have"));
        }
      }
    }
    if (elements != null) {
      elements[tags.length] = Graph.FIELD_TABLE;
      writeGraph(!followsEdition || JavaClassesRule.applies());
    }
  }

  /** Loads the classes that graphs need. */
  public static void preload(Object sample) {
    Graph.read(Graph.write(sample, true).bytes, 0, null, true, false);
  }

  static byte[] ofTag(byte tag) {
    return SINGLE[tag];
  }

  // hot
  static byte tagOf(Object value) {
    if (value == null
        || value instanceof Integer
        || value instanceof Boolean
        || value instanceof Double) {
      return PLAIN;
    }
    if (value instanceof String) {
      return hasUtf8Form((String) value) ? PLAIN : GRAPH;
    }
    if (value instanceof byte[] || value instanceof ObjectRef) {
      return PLAIN;
    }
    for (byte tag = 1; tag < TAGGED.length; tag++) {
      if (TAGGED[tag].isInstance(value)) {
        return tag;
      }
    }
    return GRAPH;
  }

  /** Returns the tag of a type that is an array of numbers, and otherwise 0. */
  static byte tagOfNumbers(Type type) {
    for (byte tag = 1; tag < WIDTHS.length; tag++) {
      if (TAGGED[tag] == type) {
        return tag;
      }
    }
    return 0;
  }

  /** Returns the bytes in an array of numbers, and 0 for any other value. */
  static long sizeOfNumbers(Object value) {
    boolean isArray = value != null && value.getClass().isArray();
    return isArray ? (long) WIDTHS[tagOfNumbers(value.getClass())] * Array.getLength(value) : 0;
  }

  /** Returns why a value is tagged {@link #REFUSED}. */
  String reason(int index) {
    return ((String[]) elements[index])[2];
  }

  /** Returns whether any receiver may read the MessagePack of a refused value instead. */
  boolean allowsFallback(int index) {
    return ((String[]) elements[index])[1].equals(Refusal.Fallback.ALLOWED.name());
  }

  byte[] toBytes() {
    byte[] bytes = new byte[HEAD + tags.length + (graph == null ? 0 : graph.bytes.length)];
    bytes[0] = MAGIC;
    bytes[1] = (byte) tags.length;
    System.arraycopy(tags, 0, bytes, HEAD, tags.length);
    if (graph != null) {
      System.arraycopy(graph.bytes, 0, bytes, HEAD + tags.length, graph.bytes.length);
    }
    return bytes;
  }

  /** The values form one graph, so that an object that two of them share stays shared. */
  private void writeGraph(boolean keepsClasses) {
    try {
      graph = Graph.write(elements, keepsClasses);
    } catch (Refusal ofAll) {
      for (int i = 0; i < tags.length; i++) {
        try {
          if (tags.length == 1) {
            throw ofAll;
          }
          Graph.write(elements[i], keepsClasses);
        } catch (Refusal ofOne) {
          refuse(i, ofOne);
        }
      }
      graph = Graph.write(elements, keepsClasses);
    }
  }

  private void refuse(int index, Refusal refusal) {
    tags[index] = REFUSED;
    elements[index] =
        new String[] {
          elements[index].getClass().getName(), refusal.fallback.name(), refusal.getMessage()
        };
  }

  private static boolean hasUtf8Form(String text) {
    for (int i = 0; i < text.length(); i++) {
      if (Character.isSurrogate(text.charAt(i))
          && Character.isBmpCodePoint(text.codePointAt(i++))) {
        return false;
      }
    }
    return true;
  }
}
