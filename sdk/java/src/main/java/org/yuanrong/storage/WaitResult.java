package org.yuanrong.storage;

import java.util.List;
import lombok.Getter;
import lombok.RequiredArgsConstructor;
import org.yuanrong.runtime.client.ObjectRef;

/** The references given to {@code YR.wait}, split into ready and unready, in order. */
@Getter
@RequiredArgsConstructor
public class WaitResult {
  private final List<ObjectRef> ready;
  private final List<ObjectRef> unready;
}
