package org.yuanrong.affinity;

/** How a label is tested. */
public enum OperatorType {
  LABEL_IN,
  LABEL_NOT_IN,
  LABEL_EXISTS,
  LABEL_NOT_EXISTS
}
