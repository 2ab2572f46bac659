package org.yuanrong.runtime.client;

import java.util.concurrent.CompletableFuture;
import java.util.concurrent.ForkJoinPool;
import org.yuanrong.exception.YRException;
import org.yuanrong.jni.Core;
import org.yuanrong.runtime.Session;
import org.yuanrong.runtime.config.RuntimeContext;
import org.yuanrong.runtime.util.Constants;

/** Makes the futures of references. */
final class Futures {
  /**
   * Decodes values and runs the program's stages. It adds a thread while a stage joins another
   * future.
   */
  private static final ForkJoinPool THREADS =
      new ForkJoinPool(
          Math.max(4, Runtime.getRuntime().availableProcessors()),
          ForkJoinPool.defaultForkJoinWorkerThreadFactory,
          null,
          true);

  private Futures() {}

  @SuppressWarnings("unchecked")
  static <T> CompletableFuture<T> of(ObjectRef given) {
    CompletableFuture<T> future = new CompletableFuture<>();
    String context = RuntimeContext.RUNTIME_CONTEXT.get();
    ClassLoader loader = Thread.currentThread().getContextClassLoader();
    try {
      Session session = Session.of(context);
      ObjectRef ref =
          given.copy(
              session, given.getType(), given.valueType()); // the program may release its own
      CompletableFuture<Byte> watch = session.engine().watch(ref.idIn(session), Core.FETCH);
      future.whenComplete(
          (value, failure) -> {
            watch.cancel(false);
            ref.release();
          });
      watch.thenRunAsync(
          () -> {
            RuntimeContext.RUNTIME_CONTEXT.set(context);
            Thread.currentThread().setContextClassLoader(loader);
            Thread.interrupted(); // an earlier stage may have left the flag set
            try {
              future.complete((T) session.objects().get(ref, Constants.NO_TIMEOUT));
            } catch (Throwable e) {
              future.completeExceptionally(e);
            }
          },
          THREADS);
    } catch (YRException e) {
      future.completeExceptionally(e);
    }
    return future;
  }
}
