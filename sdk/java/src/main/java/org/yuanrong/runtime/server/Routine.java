package org.yuanrong.runtime.server;

import java.io.IOException;
import java.lang.reflect.Constructor;
import java.lang.reflect.Executable;
import java.lang.reflect.Method;
import java.lang.reflect.Modifier;
import java.lang.reflect.ParameterizedType;
import java.lang.reflect.Type;
import java.util.ArrayList;
import java.util.Arrays;
import java.util.List;
import org.yuanrong.exception.YRException;
import org.yuanrong.jni.Tasks;
import org.yuanrong.runtime.Members;
import org.yuanrong.runtime.client.ObjectRef;
import org.yuanrong.runtime.client.TypedRef;
import org.yuanrong.serialization.Decoder;

/**
 * The method that a task names: {@code [class::]name[(descriptor)][#position]}. Without a class it
 * is the instance's; without a name a constructor; without a descriptor any public overload. With a
 * position, the instance is inserted there among the arguments.
 */
final class Routine {
  private static final Object[] NONE = {};

  // The passes over the overloads: what an argument must have in common with its parameter.
  private static final int SAME_CLASS = 0;
  private static final int SAME_KIND = 1;
  private static final int CONVERTIBLE = 2;

  /** Whether the name has a descriptor, as that of every method reference and lambda does. */
  final boolean hasDescriptor;

  private final Worker worker;
  private final Class<?> owner;
  private final String title;
  private final boolean onInstance;
  private final boolean constructs;
  private final int instancePosition;

  /** The candidate overloads, in order of preference. */
  private final List<Form> forms = new ArrayList<>();

  private Object defaultReceiver; // guarded by this

  Routine(Worker worker, byte what, String text) throws ReflectiveOperationException {
    this.worker = worker;
    constructs = what == Tasks.CONSTRUCT;
    int colons = text.indexOf("::");
    onInstance = colons < 0;
    owner =
        onInstance
            ? worker.instance.get().getClass()
            : worker.loader.require(text.substring(0, colons));
    String[] parts = text.substring(onInstance ? 0 : colons + 2).split("#", 2);
    instancePosition = parts.length > 1 ? Integer.parseInt(parts[1]) : -1;
    String name = parts[0].split("\\(", 2)[0];
    hasDescriptor = name.length() < parts[0].length();
    title = owner.getName() + "." + (name.isEmpty() ? "<init>" : name);
    for (Executable member : Members.find(owner, name, parts[0].substring(name.length()))) {
      if (!Modifier.isPublic(member.getModifiers() & member.getDeclaringClass().getModifiers())) {
        member.setAccessible(true);
      }
      forms.add(new Form(member, false));
      if (!onInstance && Members.hasReceiver(member)) {
        forms.add(new Form(member, true));
      }
    }
    if (forms.isEmpty()) {
      String hint =
          name.startsWith("lambda$")
              ? "; a lambda needs the same build of its class in the code path"
              : "";
      throw new NoSuchMethodException(
          "Failed to find user-definded method "
              + title
              + parts[0].substring(name.length())
              + hint);
    }
  }

  /** Reads the arguments and calls. Among overloads, one that needs no conversion is preferred. */
  Object run(long task, Decoder arguments)
      throws ReflectiveOperationException, IOException, YRException {
    int count = arguments.elements() + (instancePosition < 0 ? 0 : 1);
    IOException mismatch = null;
    for (int pass = forms.size() > 1 ? SAME_CLASS : CONVERTIBLE; pass <= CONVERTIBLE; pass++) {
      for (int i = 0; i < forms.size(); i++) {
        Form form = forms.get(i);
        boolean surplus = constructs && forms.size() == 1 && count > form.types.length;
        if (count != form.types.length && !surplus) {
          continue;
        }
        try {
          return invoke(form, read(task, arguments, form.types, pass));
        } catch (IOException e) {
          mismatch = e;
        }
      }
    }
    throw mismatch != null
        ? mismatch
        : new IOException(
            title + " takes " + forms.get(0).types.length + " argument(s), and got " + count);
  }

  private Object[] read(long task, Decoder arguments, Type[] types, int pass)
      throws IOException, YRException {
    Object[] values = types.length == 0 ? NONE : new Object[types.length];
    arguments.elements();
    for (int i = 0, references = 0; i < values.length; i++) {
      if (i == instancePosition) {
        values[i] = worker.instance.get();
        continue;
      }
      byte[] id = arguments.reference();
      if (id == null) {
        values[i] = read(arguments, i, types[i], pass);
        continue;
      }
      int index = references++;
      if (types[i] == ObjectRef.class || isTypedRef(types[i])) {
        values[i] = ObjectRef.received(id);
        continue;
      }
      try (Decoder value = Decoder.open(types[i], true)) {
        worker.tasks.value(task, index, id, value);
        values[i] = read(value, i, types[i], pass);
      }
    }
    return values;
  }

  private Object read(Decoder decoder, int index, Type type, int pass) throws IOException {
    try {
      if (pass != CONVERTIBLE && !matches(decoder, type, pass)) {
        throw new IOException("it needs a conversion");
      }
      return decoder.read(type);
    } catch (IOException e) {
      throw new IOException("argument " + (index + 1) + " of " + title + ": " + e.getMessage());
    }
  }

  private static boolean isTypedRef(Type type) {
    return (type instanceof ParameterizedType ? ((ParameterizedType) type).getRawType() : type)
        == TypedRef.class;
  }

  private static boolean matches(Decoder decoder, Type type, int pass) {
    if (pass == SAME_CLASS && decoder.hasClass()) {
      return decoder.fits(type);
    }
    String kind = scalarKind(type);
    return kind == null || kind.equals(decoder.kind());
  }

  /**
   * Returns what a type takes without a conversion; null for those to which Jackson converts
   * nothing.
   */
  private static String scalarKind(Type type) {
    Class<?> boxed = type instanceof Class ? Members.boxed((Class<?>) type) : Object.class;
    if (boxed == Double.class || boxed == Float.class) {
      return "float";
    }
    if (Number.class.isAssignableFrom(boxed)) {
      return "int";
    }
    if (boxed == String.class || boxed == Character.class) {
      return "str";
    }
    return boxed == Boolean.class ? "bool" : null;
  }

  private Object invoke(Form form, Object[] values) throws ReflectiveOperationException {
    if (form.member instanceof Constructor) {
      return ((Constructor<?>) form.member).newInstance(values);
    }
    Method method = (Method) form.member;
    if (form.receiverFirst) {
      return method.invoke(values[0], Arrays.copyOfRange(values, 1, values.length));
    }
    if (onInstance) {
      return method.invoke(worker.instance.get(), values);
    }
    return method.invoke(Members.hasReceiver(method) ? defaultReceiver() : null, values);
  }

  private synchronized Object defaultReceiver() throws ReflectiveOperationException {
    if (defaultReceiver == null) {
      Constructor<?> constructor = owner.getDeclaredConstructor();
      constructor.setAccessible(true);
      defaultReceiver = constructor.newInstance();
    }
    return defaultReceiver;
  }

  private final class Form {
    final Executable member;
    final boolean receiverFirst;
    final Type[] types;

    Form(Executable member, boolean receiverFirst) {
      this.member = member;
      this.receiverFirst = receiverFirst;
      List<Type> all = new ArrayList<>(Arrays.asList(member.getGenericParameterTypes()));
      if (receiverFirst) {
        all.add(0, owner);
      }
      types = all.toArray(new Type[0]);
    }
  }
}
