package org.yuanrong.datasystem.stream;

/** Where the elements of a stream are kept. */
public enum StreamStorage {
  /** In the shared memory of the stream's node. */
  MEMORY,
  /** Also on that node's disk. */
  DURABLE,
  /** On the disks of the masters, where they survive the loss of any node. */
  REPLICATED
}
