package org.yuanrong.datasystem.stream;

/** How the consumers of a subscription share its elements. Only {@code STREAM} is supported. */
public enum SubscriptionType {
  STREAM,
  ROUND_ROBIN,
  KEY_PARTITIONS
}
