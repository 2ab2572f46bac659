package org.yuanrong.datasystem.object;

import java.nio.ByteBuffer;
import java.util.Collections;
import java.util.List;
import org.yuanrong.jni.DataSystem;
import org.yuanrong.jni.NativeObject;
import org.yuanrong.jni.Views;

/** The buffer that {@link ObjectClient} gives. It is closed when it is garbage collected. */
public class BufferImpl implements Buffer {
  private static final int LATCH_TIMEOUT_SEC = 60;

  private final NativeObject buffer;

  BufferImpl(long number) {
    buffer = new NativeObject(number);
  }

  @Override
  public long getSize() {
    return DataSystem.size(buffer);
  }

  @Override
  public ByteBuffer immutableData() {
    return DataSystem.view(buffer, false);
  }

  @Override
  public ByteBuffer mutableData() {
    return DataSystem.view(buffer, true);
  }

  @Override
  public void memoryCopy(ByteBuffer source) {
    DataSystem.copy(buffer, Views.source(source), source.limit());
  }

  @Override
  public void publish() {
    publish(Collections.emptyList());
  }

  @Override
  public void publish(List<String> nestedKeys) {
    DataSystem.publish(buffer, DataSystem.array(nestedKeys), false);
  }

  @Override
  public void seal() {
    seal(Collections.emptyList());
  }

  @Override
  public void seal(List<String> nestedKeys) {
    DataSystem.publish(buffer, DataSystem.array(nestedKeys), true);
  }

  @Override
  public void invalidateBuffer() {
    DataSystem.invalidate(buffer);
  }

  @Override
  public void wLatch() {
    wLatch(LATCH_TIMEOUT_SEC);
  }

  @Override
  public void wLatch(int timeoutSec) {
    DataSystem.latch(buffer, true, timeoutSec);
  }

  @Override
  public void rLatch() {
    rLatch(LATCH_TIMEOUT_SEC);
  }

  @Override
  public void rLatch(int timeoutSec) {
    DataSystem.latch(buffer, false, timeoutSec);
  }

  @Override
  public void unWLatch() {
    DataSystem.unlatch(buffer, true);
  }

  @Override
  public void unRLatch() {
    DataSystem.unlatch(buffer, false);
  }

  @Override
  public void close() {
    buffer.release(() -> {});
  }
}
