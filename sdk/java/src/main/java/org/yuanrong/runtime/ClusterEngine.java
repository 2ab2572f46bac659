package org.yuanrong.runtime;

import java.util.Map;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.ConcurrentHashMap;
import java.util.concurrent.atomic.AtomicLong;
import org.yuanrong.exception.YRException;
import org.yuanrong.jni.Core;
import org.yuanrong.jni.EditionRules;
import org.yuanrong.jni.IncomingValue;
import org.yuanrong.jni.OutgoingValue;
import org.yuanrong.jni.Waiting;

/**
 * The engine of a session with a node. A platform thread waits in the core, which is fastest. A
 * virtual thread parks, and one thread of the session waits in the core for all virtual threads and
 * futures.
 */
final class ClusterEngine implements Engine {
  private final long session;
  private final AtomicLong tokens = new AtomicLong();
  private final Map<Long, CompletableFuture<Byte>> watches = new ConcurrentHashMap<>();

  ClusterEngine(long session) {
    this.session = session;
    if (editionHas(EditionRules.JAVA_INTERRUPTS)) {
      Waiting.obeyInterrupts(session);
    }
  }

  @Override
  public void get(byte[] id, long timeout, IncomingValue into) throws YRException {
    Core.get(session, id, beforeWait(id, 1, Core.FETCH, timeout), into);
  }

  @Override
  public byte[] await(byte[] ids, int least, int flags, long timeout) throws YRException {
    return Core.await(session, ids, least, flags, beforeWait(ids, least, flags, timeout));
  }

  @Override
  public byte[] nextItem(byte[] generator, long timeout) throws YRException {
    return Waiting.nextItem(session, generator, beforeWait(generator, 1, Waiting.ITEMS, timeout));
  }

  /** Parks a virtual thread until the core would not wait. Returns the timeout for the core. */
  private long beforeWait(byte[] ids, int least, int flags, long timeout) throws YRException {
    if (timeout == 0) {
      return 0;
    }
    Waits.checkInterrupt(this);
    return !Waits.isVirtual() || Waits.park(this, ids, least, flags, timeout) ? timeout : 0;
  }

  @Override
  public CompletableFuture<Byte> watch(byte[] id, int flags) throws YRException {
    long token = tokens.incrementAndGet();
    if (token == 1) {
      Waits.daemon("yr-watches", this::completeWatches).start();
    }
    CompletableFuture<Byte> watch = new CompletableFuture<>();
    watches.put(token, watch);
    byte state = Core.FAILED;
    try {
      state = Waiting.watch(session, id, flags, token);
    } finally {
      if (state != Core.PENDING) {
        complete(token, state);
      }
    }
    watch.whenComplete(
        (ended, canceled) -> {
          if (watches.remove(token) != null) {
            Waiting.unwatch(session, token);
          }
        });
    return watch;
  }

  private void completeWatches() {
    for (long token = Waiting.nextWatch(session); token != 0; token = Waiting.nextWatch(session)) {
      complete(Math.abs(token), token < 0 ? Core.FAILED : Core.READY);
    }
    watches.keySet().forEach(token -> complete(token, Core.FAILED));
  }

  private void complete(long token, byte state) {
    CompletableFuture<Byte> watch = watches.remove(token);
    if (watch != null) {
      watch.complete(state);
    }
  }

  @Override
  public String info(String name) {
    return Core.info(session, name);
  }

  @Override
  public boolean editionHas(String rule) {
    return Core.editionHas(session, rule);
  }

  @Override
  public void put(OutgoingValue value, byte[] id) throws YRException {
    Core.put(session, value, id);
  }

  @Override
  public void retain(byte[] id) {
    Core.retain(session, id);
  }

  @Override
  public void release(byte[] id) {
    Core.release(session, id);
  }

  @Override
  public int define(String[] options) throws YRException {
    return Core.define(session, options);
  }

  @Override
  public void call(
      int target, byte[] method, OutgoingValue arguments, String trace, int window, byte[] id)
      throws YRException {
    Core.call(session, target, method, arguments, trace, window, id);
  }

  @Override
  public void cancel(byte[] id) throws YRException {
    Core.cancel(session, id);
  }

  @Override
  public void closeItems(byte[] generator) {
    Waiting.closeItems(session, generator);
  }

  @Override
  public String create(String[] options, OutgoingValue arguments) throws YRException {
    return Core.create(session, options, arguments);
  }

  @Override
  public int bind(String instance) throws YRException {
    return Core.bind(session, instance);
  }

  @Override
  public String awaitInstance(String instance, long timeout) throws YRException {
    return Waits.call(() -> Core.awaitInstance(session, instance, timeout));
  }

  @Override
  public void kill(String instance, boolean wait, long timeout) throws YRException {
    Waits.run(() -> Core.kill(session, instance, wait, timeout));
  }

  @Override
  public void close() {
    Core.close(session);
  }
}
