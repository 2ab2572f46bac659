package org.yuanrong.runtime;

import java.io.IOException;
import java.io.UncheckedIOException;
import java.net.URLEncoder;
import java.util.Arrays;
import java.util.List;
import java.util.concurrent.ExecutionException;
import java.util.concurrent.ExecutorService;
import java.util.concurrent.Executors;
import java.util.concurrent.TimeUnit;
import java.util.function.Predicate;
import org.yuanrong.errorcode.ErrorCode;
import org.yuanrong.errorcode.ModuleCode;
import org.yuanrong.exception.YRException;
import org.yuanrong.jni.Http;

/** Sends the requests of the clients of tasks and actors to a session's node. Not for programs. */
public final class JsonApi {
  public static final int LOST = 3002;
  public static final int TIMEOUT = 4005;
  private static final int INTERRUPTED = 9008;
  private static final List<Integer> OUTAGES = Arrays.asList(LOST, 4002, 9000, INTERRUPTED);

  /** Longer than it takes to restart a daemon or to replace a master. */
  private static final long RETRY_NANOS = TimeUnit.MINUTES.toNanos(1);

  /** These wait in native code, so that callers obey interrupts and free their carrier threads. */
  private static final ExecutorService THREADS =
      Executors.newCachedThreadPool(
          work -> {
            Thread thread = new Thread(work, "yr-http");
            thread.setDaemon(true);
            return thread;
          });

  private final Session session;

  /** One try of a request. */
  public interface Attempt<T> {
    T run() throws YRException;
  }

  /** Uses this thread's session. */
  public JsonApi() throws YRException {
    session = Session.current();
    session.handleFor("a client of tasks or actors");
  }

  /** Sends one POST, or without a body a GET, and returns the response's body. */
  public String send(String path, String body, long timeoutMs) throws YRException {
    String tenant = session.info("tenant");
    String headers = tenant.isEmpty() ? "" : "X-Tenant-Id: " + tenant + "\r\n";
    String method = body == null ? "GET" : "POST";
    try {
      return THREADS
          .submit(() -> Http.request(session.handle(), method, path, headers, body, timeoutMs))
          .get();
    } catch (InterruptedException e) {
      throw interrupted();
    } catch (ExecutionException e) {
      if (e.getCause() instanceof YRException) {
        throw (YRException) e.getCause().fillInStackTrace();
      }
      throw new YRException(ErrorCode.ERR_INNER_SYSTEM_ERROR, ModuleCode.RUNTIME, e);
    }
  }

  /** Returns whether the cluster could not be reached, or stopped during a request. */
  public boolean isOutage(YRException e) {
    boolean stoppedHere = Session.find() != session || Thread.currentThread().isInterrupted();
    return !stoppedHere && OUTAGES.contains(e.getErrorCode().getValue());
  }

  /** Tries until a failure is not repeatable, for up to a minute after the first one. */
  public static <T> T repeat(Predicate<YRException> repeatable, Attempt<T> attempt)
      throws YRException {
    long firstFailure = 0;
    for (int failures = 0; ; failures++) {
      try {
        return attempt.run();
      } catch (YRException e) {
        firstFailure = failures == 0 ? System.nanoTime() : firstFailure;
        if (!repeatable.test(e) || System.nanoTime() - firstFailure > RETRY_NANOS) {
          throw e;
        }
      }
      try {
        Thread.sleep(10L << Math.min(failures, 5));
      } catch (InterruptedException e) {
        throw interrupted();
      }
    }
  }

  /** Escapes a part of a path or query. Dots count too, or the name ".." would change the path. */
  public static String escape(String text) {
    try {
      return URLEncoder.encode(text, "UTF-8").replace("+", "%20").replace(".", "%2E");
    } catch (IOException e) {
      throw new UncheckedIOException(e);
    }
  }

  private static YRException interrupted() {
    Thread.currentThread().interrupt();
    return Errors.of(
        ErrorCode.of(INTERRUPTED), "the thread was interrupted; its request may still take effect");
  }
}
