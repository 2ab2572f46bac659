package org.yuanrong.runtime;

import org.yuanrong.InvokeOptions;
import org.yuanrong.exception.YRException;

/**
 * The options of a generator's call. Such a call returns an uncounted reference with the
 * generator's ID. Not for programs.
 */
public final class ItemOptions extends InvokeOptions {
  final int window;

  public ItemOptions(InvokeOptions options, int window) throws YRException {
    super(options == null ? new InvokeOptions() : options);
    if (window < 0) {
      throw Errors.invalid(
          "the window is " + window + "; give a number of items, or 0 for the default");
    }
    this.window = window;
  }
}
