package org.yuanrong.runtime.server;

import java.nio.charset.StandardCharsets;
import java.util.concurrent.CompletableFuture;
import org.yuanrong.exception.YRException;
import org.yuanrong.jni.Core;
import org.yuanrong.jni.IncomingValue;
import org.yuanrong.jni.Local;
import org.yuanrong.runtime.Errors;

/** An object in local mode: the bytes of a value, or an error. Only its first outcome counts. */
class LocalObject {
  final long number;
  final String id;

  /** Completes with {@code READY} or {@code FAILED}. The fields below do not change after that. */
  final CompletableFuture<Byte> state = new CompletableFuture<>();

  private byte[] value;
  int errorCode;
  String error;

  LocalObject(long number) {
    this.number = number;
    id = String.format("localmode%011x", number);
  }

  final byte[] idBytes() {
    return id.getBytes(StandardCharsets.UTF_8);
  }

  final void succeed(byte[] bytes) {
    end(bytes, 0, null);
  }

  final void fail(int code, String text) {
    end(null, code, text);
  }

  final synchronized boolean hasEnded() {
    return value != null || error != null;
  }

  /** Throws the object's error, if it has one. */
  final void check() throws YRException {
    if (error != null) {
      throw Errors.of(errorCode, 0, error);
    }
  }

  final void read(IncomingValue into) throws YRException {
    check();
    Local.read(value, into);
  }

  /** Runs with the lock held when the object gets its outcome. */
  void onEnd() {}

  private void end(byte[] bytes, int code, String text) {
    synchronized (this) {
      if (hasEnded()) {
        return;
      }
      value = bytes;
      errorCode = code;
      error = text;
      onEnd();
    }
    state.complete(text == null ? Core.READY : Core.FAILED);
  }
}
