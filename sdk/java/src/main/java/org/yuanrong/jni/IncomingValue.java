package org.yuanrong.jni;

import java.nio.ByteBuffer;

/** The fields through which jni/values.cpp delivers an encoded value. Not for programs. */
public abstract class IncomingValue {
  protected final byte[] small = new byte[4096];

  // Native code reads these fields.
  protected boolean wantsBytes;
  protected boolean wantsView;

  /** The JavaForm's tag of the wanted array of numbers; 0: the sender's tag; -1: no such array. */
  protected byte wantsNumbers = -1;

  // Native code writes these fields.
  protected byte[] data = small;
  protected int size;
  protected boolean raw;
  protected ByteBuffer view;
  protected long hold;
  protected byte[] javaForm;
  protected Object numbers; // instead of data
}
