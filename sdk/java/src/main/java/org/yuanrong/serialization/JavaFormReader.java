package org.yuanrong.serialization;

import java.io.IOException;
import java.lang.reflect.Type;
import java.lang.reflect.TypeVariable;
import java.util.Arrays;
import java.util.Collection;
import java.util.List;
import java.util.Map;
import java.util.Objects;
import java.util.Set;
import java.util.concurrent.atomic.AtomicInteger;
import lombok.RequiredArgsConstructor;
import org.yuanrong.runtime.Members;

/**
 * Reads a {@link JavaForm}, and decides for each value whether it arrives unchanged, is converted
 * from its MessagePack, or is an error.
 */
@RequiredArgsConstructor
final class JavaFormReader {
  /** How many more values are read in both forms, to find out whether a notice is due. */
  private static final AtomicInteger COMPARISONS_LEFT = new AtomicInteger(100);

  private static final List<Class<?>> UNSORTED =
      Arrays.asList(
          Object.class, Iterable.class, Collection.class, List.class, Set.class, Map.class);

  private final byte[] form;
  private final Decoder decoder;

  /** Whether it is saved state or a key, whose classes may have changed since. */
  private final boolean isStored;

  /** The graph, once it has been read. */
  private Object[] elements;

  /** Reads the only value of a stored form, and never converts its MessagePack instead. */
  static Object readStored(byte[] form, Class<?> type) throws IOException {
    try {
      return new JavaFormReader(form, null, true).checked(0, type);
    } catch (Refusal refusal) {
      throw new IOException(refusal.getMessage());
    }
  }

  /** Returns whether a value that has a tag can be given to this type as it is. */
  boolean fits(int index, Type type) {
    byte tag = form[JavaForm.HEAD + index];
    if (isConvertedByOldRule(tag, type)) {
      return false;
    }
    if (tag < JavaForm.TAGGED.length) {
      Class<?> declared = DeclaredTypes.erase(type);
      return Members.boxed(declared).isAssignableFrom(JavaForm.TAGGED[tag]);
    }
    try {
      return DeclaredTypes.fits(original(index, type), type);
    } catch (Refusal e) {
      return false;
    }
  }

  /** Reads the decoder's next value, which has this index and a tag. */
  Object read(int index, Type type) throws IOException {
    byte tag = form[JavaForm.HEAD + index];
    if (isConvertedByOldRule(tag, type)) {
      Object converted = decoder.convert(type);
      noticeIfChanged(index, type, converted);
      return converted;
    }
    if (tag < JavaForm.TAGGED.length) {
      return decoder.convert(fits(index, type) ? JavaForm.TAGGED[tag] : type);
    }
    try {
      Object value = checked(index, type);
      decoder.skipValue();
      return value;
    } catch (Refusal refusal) {
      return convertInstead(index, type, refusal);
    }
  }

  /**
   * Released programs cast what they receive as {@code Object} to lists, maps and {@code Integer}.
   */
  private static boolean isConvertedByOldRule(byte tag, Type type) {
    return tag != JavaForm.GRAPH_ONLY
        && DeclaredTypes.mentionsObject(type)
        && !JavaClassesRule.applies();
  }

  private Object checked(int index, Type type) {
    Object value = original(index, type);
    if (!DeclaredTypes.fits(value, type)) {
      throw new Refusal(
          "got a " + value.getClass().getTypeName() + ", and it or an element has another type");
    }
    return value;
  }

  private Object original(int index, Type type) {
    if (elements == null) {
      ClassLoader loader = DeclaredTypes.erase(type).getClassLoader();
      ClassLoader declared = loader == getClass().getClassLoader() ? null : loader;
      elements =
          (Object[])
              Graph.read(
                  form,
                  JavaForm.HEAD + (form[1] & 0xff),
                  declared,
                  JavaClassesRule.applies(),
                  isStored);
    }
    if (form[JavaForm.HEAD + index] == JavaForm.REFUSED) {
      String[] texts = (String[]) elements[index];
      throw new Refusal(
          Refusal.Fallback.valueOf(texts[1]), "cannot serialize a " + texts[0] + ": " + texts[2]);
    }
    return elements[index];
  }

  private Object convertInstead(int index, Type type, Refusal refusal) throws IOException {
    boolean allowed =
        refusal.fallback == Refusal.Fallback.UNSORTED
            ? UNSORTED.contains(DeclaredTypes.erase(type))
            : refusal.fallback == Refusal.Fallback.ALLOWED;
    boolean hasMessagePack = form[JavaForm.HEAD + index] != JavaForm.GRAPH_ONLY;
    boolean unbounded = type instanceof TypeVariable && DeclaredTypes.erase(type) == Object.class;
    if (allowed && !unbounded && hasMessagePack && !JavaClassesRule.applies()) {
      Object converted = decoder.convert(type);
      if (!lostItsSubclass(index, converted)) {
        JavaClassesRule.notice(
            "a value was converted to " + type.getTypeName() + " (" + refusal.getMessage() + ")");
        return converted;
      }
    }
    throw new IOException("expected " + type.getTypeName() + ": " + refusal.getMessage());
  }

  private boolean lostItsSubclass(int index, Object converted) {
    boolean refusedBySender = elements != null && form[JavaForm.HEAD + index] == JavaForm.REFUSED;
    if (!refusedBySender || converted == null || ClassLayout.isJdk(converted.getClass())) {
      return false;
    }
    Class<?> received = converted.getClass();
    try {
      Class<?> sent =
          ProgramClasses.of(received.getClassLoader(), null).find(((String[]) elements[index])[0]);
      return sent != received && received.isAssignableFrom(sent);
    } catch (ClassNotFoundException e) {
      return false; // the receiver has a class of its own for these fields
    }
  }

  private void noticeIfChanged(int index, Type type, Object converted) {
    if (COMPARISONS_LEFT.get() <= 0) {
      return;
    }
    COMPARISONS_LEFT.decrementAndGet();
    byte tag = form[JavaForm.HEAD + index];
    boolean same;
    try {
      same =
          tag < JavaForm.TAGGED.length
              ? JavaForm.TAGGED[tag].isInstance(converted)
              : Objects.deepEquals(converted, original(index, type));
    } catch (Refusal e) {
      same = false;
    }
    if (!same) {
      COMPARISONS_LEFT.set(0);
      JavaClassesRule.notice(
          "a value lost its class, because its receiver declares " + type.getTypeName());
    }
  }
}
