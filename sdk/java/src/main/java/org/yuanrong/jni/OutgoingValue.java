package org.yuanrong.jni;

import java.nio.ByteBuffer;

/** The fields of an encoded value that jni/values.cpp reads. Not for programs. */
public abstract class OutgoingValue {
  protected final byte[] small = new byte[4096];
  protected byte[] data = small; // null if direct has the bytes
  protected ByteBuffer direct;
  protected int offset;
  protected int size;
  protected boolean raw;
  protected byte[] ids;
  protected int byValue;

  /** The bytes of a JavaForm, or null. The fields below count only with it. */
  protected byte[] javaForm;

  /** If only Java can read the value: the pickle that makes other readers fail. */
  protected byte[] standIn;

  /** A large array of numbers, instead of data. */
  protected Object numbers;
}
