package org.yuanrong.datasystem.stream;

import java.math.BigInteger;
import lombok.Data;

/** How far a consumer has come. Both numbers are 0 before its first receive. */
@Data
public class StatisticsMessage {
  /** The id of the stream's newest element. */
  private BigInteger totalElements = BigInteger.ZERO;

  /** How many up to that one are not acknowledged. */
  private BigInteger notProcessedElements = BigInteger.ZERO;
}
