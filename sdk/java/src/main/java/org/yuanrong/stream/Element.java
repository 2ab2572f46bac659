package org.yuanrong.stream;

import java.nio.ByteBuffer;
import lombok.AllArgsConstructor;
import lombok.Data;
import lombok.EqualsAndHashCode;
import lombok.NoArgsConstructor;
import lombok.experimental.Accessors;

/** One element of a stream. Elements are equal if their ids are. */
@Data
@Accessors(chain = true)
@NoArgsConstructor
@AllArgsConstructor
public class Element {
  /** The position in the stream, from 1; ignored by {@code send}. */
  private long id;

  /** Sent from 0 to its limit. A received one is a copy on the heap. */
  @EqualsAndHashCode.Exclude private ByteBuffer buffer;
}
