package org.yuanrong.jni;

import java.nio.ByteBuffer;

/** The fields through which jni/values.cpp delivers an encoded value. Not for programs. */
public abstract class IncomingValue {
  protected final byte[] small = new byte[4096];

  // Native code reads these fields.
  protected boolean wantsBytes;
  protected boolean wantsView;

  // Native code writes these fields.
  protected byte[] data = small;
  protected int size;
  protected boolean raw;
  protected ByteBuffer view;
  protected long hold;
}
