package org.yuanrong.actors;

import org.yuanrong.exception.YRException;

/**
 * An actor's method has raised an exception, which leaves the state as it was. The code is 2002.
 */
public final class ActorException extends YRException {
  private static final long serialVersionUID = 1L;

  ActorException(YRException e) {
    super(e.getErrorCode(), e.getModuleCode(), e.getErrorMessage(), null);
  }
}
