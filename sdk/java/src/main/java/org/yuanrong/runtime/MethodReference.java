package org.yuanrong.runtime;

import java.lang.invoke.MethodType;
import java.lang.invoke.SerializedLambda;
import java.lang.reflect.Executable;
import java.lang.reflect.Method;
import java.lang.reflect.Modifier;
import java.lang.reflect.Type;
import java.util.Arrays;
import java.util.concurrent.atomic.AtomicReference;
import lombok.Getter;
import org.yuanrong.InvokeOptions;
import org.yuanrong.exception.YRException;
import org.yuanrong.function.YRFunc;
import org.yuanrong.libruntime.generated.Libruntime.FunctionMeta;
import org.yuanrong.libruntime.generated.Libruntime.LanguageType;
import org.yuanrong.runtime.client.ObjectRef;
import org.yuanrong.serialization.ProgramClasses;

/**
 * The target of a method reference or a lambda, resolved once for each place in the source. Not for
 * programs.
 *
 * <p>A lambda is a method of the class that it is written in. Its captured values go before its
 * arguments.
 */
public final class MethodReference {
  private static final ClassValue<AtomicReference<MethodReference>> KNOWN =
      new ClassValue<AtomicReference<MethodReference>>() {
        @Override
        protected AtomicReference<MethodReference> computeValue(Class<?> type) {
          return new AtomicReference<>();
        }
      };

  @Getter private final FunctionMeta meta;
  private final Method writeReplace;

  /** Of the arguments that the program gives. */
  private final Class<?>[] parameters;

  private final Class<?>[] boxed;

  /** It is a lambda that captures, or is bound to an object. */
  private final boolean captures;

  /** The class of a bound object that the worker makes itself, since it has no fields; or null. */
  private final Class<?> stateless;

  /** It has the form {@code Counter::add}. */
  private final boolean unbound;

  private final boolean lambda;
  private final Callee function;
  private final Callee method;

  /** The same with the instance as its first argument: {@code (Counter c) -> c.add(1)}. */
  private final Callee applied;

  private MethodReference(YRFunc func) throws ReflectiveOperationException {
    writeReplace = func.getClass().getDeclaredMethod("writeReplace");
    writeReplace.setAccessible(true);
    SerializedLambda form = (SerializedLambda) writeReplace.invoke(func);
    String className = form.getImplClass().replace('/', '.');
    String name = form.getImplMethodName();
    String descriptor = form.getImplMethodSignature();
    meta =
        FunctionMeta.newBuilder()
            .setLanguage(LanguageType.Java)
            .setClassName(className)
            .setFunctionName(name)
            .setSignature(descriptor)
            .build();
    Class<?> owner = Class.forName(className, false, func.getClass().getClassLoader());
    Executable member = Members.find(owner, name, descriptor).get(0);

    int captured = form.getCapturedArgCount();
    boolean receiver = Members.hasReceiver(member);
    lambda = name.startsWith("lambda$");
    unbound = receiver && captured == 0;
    captures = captured > 0;
    stateless = lambda || hasFields(owner) ? null : owner;
    ProgramClasses.use(func.getClass().getClassLoader());
    parameters =
        Arrays.copyOfRange(
            member.getParameterTypes(),
            receiver && !unbound ? captured - 1 : captured,
            member.getParameterCount());
    boxed = MethodType.methodType(void.class, parameters).wrap().parameterArray();

    String symbol = (member instanceof Method ? name : "") + descriptor;
    String qualified = receiver && !lambda ? symbol : className + "::" + symbol;
    function = callee(func, member, symbol);
    method = callee(func, member, qualified);
    applied = callee(func, member, qualified + "#" + captured);
  }

  /** Looks a function up, or throws 1001. */
  public static MethodReference of(YRFunc func) throws YRException {
    if (func == null) {
      throw Errors.invalid("the function cannot be null");
    }
    AtomicReference<MethodReference> known = KNOWN.get(func.getClass());
    if (known.get() == null) {
      try {
        known.set(new MethodReference(func));
      } catch (ClassNotFoundException | NoClassDefFoundError e) {
        throw Errors.invalid("class not found:" + e.getMessage());
      } catch (ReflectiveOperationException | RuntimeException e) {
        throw Errors.invalid(
            func.getClass().getName() + " is neither a method reference nor a lambda: " + e);
      }
    }
    return known.get();
  }

  /**
   * Calls it as a function. An unbound method runs on its first argument, or without that on a new
   * object.
   */
  public ObjectRef call(YRFunc func, InvokeOptions options, Object[] given) throws YRException {
    Object[] arguments = Callee.orNull(given);
    check(arguments, unbound && arguments.length == parameters.length + 1 ? 1 : 0, 0);
    return function.call(options, withCaptured(func, arguments));
  }

  /** Calls it in an instance. */
  public ObjectRef callOn(String instance, YRFunc func, InvokeOptions options, Object[] given)
      throws YRException {
    Object[] arguments = Callee.orNull(given);
    boolean takesInstance = lambda && arguments.length == parameters.length - 1;
    check(arguments, 0, takesInstance ? 1 : 0);
    return (takesInstance ? applied : method)
        .callOn(instance, options, lambda ? withCaptured(func, arguments) : arguments);
  }

  /** Makes an instance with it, and returns the ID. The worker checks the arguments. */
  public String create(
      YRFunc func, String name, String namespace, InvokeOptions options, Object[] given)
      throws YRException {
    return function.create(name, namespace, options, withCaptured(func, Callee.orNull(given)));
  }

  private Callee callee(YRFunc func, Executable member, String symbol) {
    Class<?> result =
        member instanceof Method ? ((Method) member).getReturnType() : member.getDeclaringClass();
    Type generic = member instanceof Method ? ((Method) member).getGenericReturnType() : result;
    return new Callee("java", meta.getClassName(), symbol, null, func.getClass(), result, generic);
  }

  // hot
  private void check(Object[] arguments, int firstArgument, int firstParameter) throws YRException {
    int count = parameters.length - firstParameter;
    if (arguments.length - firstArgument != count) {
      throw Errors.invalid(
          "method "
              + meta.getFunctionName()
              + " get wrong number of parameter, you should input:"
              + count
              + " parameter(s), actually get:"
              + arguments.length
              + " parameter(s)");
    }
    for (int i = 0; i < count; i++) {
      Object argument = arguments[firstArgument + i];
      boolean fits =
          argument == null
              ? !parameters[firstParameter + i].isPrimitive()
              : boxed[firstParameter + i].isInstance(argument) || argument instanceof ObjectRef;
      if (!fits) {
        Object[] types =
            Arrays.stream(arguments).map(a -> a == null ? null : a.getClass()).toArray();
        throw Errors.invalid(
            "wrong parameter type, you should input: "
                + Arrays.toString(parameters)
                + ", actually get: "
                + Arrays.toString(types));
      }
    }
  }

  private Object[] withCaptured(YRFunc func, Object[] arguments) throws YRException {
    if (!captures) {
      return arguments;
    }
    try {
      SerializedLambda form = (SerializedLambda) writeReplace.invoke(func);
      if (stateless != null && form.getCapturedArg(0).getClass() == stateless) {
        return arguments;
      }
      int count = form.getCapturedArgCount();
      Object[] all = new Object[count + arguments.length];
      Arrays.setAll(all, i -> i < count ? form.getCapturedArg(i) : arguments[i - count]);
      return all;
    } catch (ReflectiveOperationException e) {
      throw Errors.invalid("cannot read what the lambda captures: " + e);
    }
  }

  private static boolean hasFields(Class<?> type) {
    return type != null
        && (Arrays.stream(type.getDeclaredFields())
                .anyMatch(field -> !Modifier.isStatic(field.getModifiers()))
            || hasFields(type.getSuperclass()));
  }
}
