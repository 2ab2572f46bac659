package org.yuanrong;

import java.lang.reflect.Executable;
import java.lang.reflect.Method;
import java.util.Optional;
import lombok.Getter;
import lombok.RequiredArgsConstructor;
import org.yuanrong.exception.YRException;
import org.yuanrong.libruntime.generated.Libruntime.FunctionMeta;
import org.yuanrong.runtime.Errors;

/** A method or a constructor with its description. */
@RequiredArgsConstructor
public class FunctionWrapper {
  public final Executable executable;
  @Getter public final FunctionMeta functionMeta;

  public Method getMethod() throws YRException {
    if (!(executable instanceof Method)) {
      throw Errors.invalid(executable + " is not a method");
    }
    return (Method) executable;
  }

  /** Returns nothing for a constructor and for {@code void}. */
  public Optional<Class<?>> getReturnType() throws YRException {
    Class<?> type = executable instanceof Method ? getMethod().getReturnType() : void.class;
    return type == void.class ? Optional.empty() : Optional.of(type);
  }
}
