package org.yuanrong.datasystem.stream;

import java.nio.ByteBuffer;
import lombok.AllArgsConstructor;
import lombok.Getter;

/** An element that was received. */
@Getter
@AllArgsConstructor
public class Element {
  /** The position in the stream, from 1. */
  private final long id;

  /**
   * Below 64 KiB a copy on the heap. Else read-only, on shared memory, whose bytes may change once
   * the element is acknowledged.
   */
  private final ByteBuffer buffer;
}
