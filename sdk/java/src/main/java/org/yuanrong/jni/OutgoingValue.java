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
}
