package org.yuanrong.services.host;

import static java.nio.charset.StandardCharsets.UTF_8;

import java.nio.ByteBuffer;
import java.util.HashMap;
import java.util.Iterator;
import java.util.Map;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.ConcurrentHashMap;
import java.util.concurrent.ExecutorService;
import java.util.concurrent.Executors;
import org.yuanrong.services.runtime.action.ContextImpl;
import org.yuanrong.services.runtime.utils.Json;

/**
 * The class that the daemon makes instances of. workloads/services/DESIGN.md specifies its methods.
 * Not for programs.
 */
public final class Host {
  /**
   * For handlers that stream, and for calls of other functions. They inherit the class loader of
   * user code.
   */
  static final ExecutorService THREADS =
      Executors.newCachedThreadPool(
          work -> {
            Thread thread = new Thread(work, "yr-service");
            thread.setDaemon(true);
            return thread;
          });

  private static final char WITH_REPORT = 0;

  private final Contexts contexts = new Contexts();
  private final Map<Long, PinnedSession> sessions = new ConcurrentHashMap<>();
  private final Map<String, Events> streams = new ConcurrentHashMap<>();
  private volatile UserCode started;

  public Map<String, Object> inspect() {
    return load(false);
  }

  public Map<String, Object> start() {
    return load(true);
  }

  private Map<String, Object> load(boolean start) {
    Map<String, Object> loaded = new HashMap<>();
    try {
      UserCode code =
          new UserCode(
              Contexts.variable("RUNTIME_HANDLER"),
              Contexts.variable("RUNTIME_INITIALIZER_HANDLER"),
              Contexts.variable("PRE_STOP_HANDLER"));
      if (start) {
        code.initialize(contexts.of("initializer", ""));
        started = code;
      }
      loaded.put("interface", "event");
      String version = System.getProperty("java.specification.version");
      loaded.put("runtime", "java" + version.replaceFirst("^1[.]", ""));
      loaded.put("node", Contexts.variable("NODE_ID"));
    } catch (Failure failure) {
      loaded.put("failure", failure.report());
    }
    return loaded;
  }

  public void yrShutdown(int graceSeconds) throws Exception {
    if (started != null) {
      started.stop(contexts.of("preStop", ""));
    }
  }

  // hot: once per request.
  public ByteBuffer handle(String trace, byte[] headers, byte[] event, Map<String, Object> flags) {
    ContextImpl context = contexts.of(trace, new String(headers, UTF_8));
    Map<String, Object> report = new HashMap<>();
    byte[] result =
        flags == null ? run(event, context, report) : run(event, context, report, flags);
    if (report.isEmpty()) {
      return ByteBuffer.wrap(result);
    }
    byte[] line = (WITH_REPORT + Json.GSON.toJson(report) + "\n").getBytes(UTF_8);
    return ByteBuffer.wrap(
        ByteBuffer.allocate(line.length + result.length).put(line).put(result).array());
  }

  private byte[] run(
      byte[] event, ContextImpl context, Map<String, Object> report, Map<String, Object> flags) {
    Events events = streams.get(flags.get("id"));
    if (events != null) {
      context.setStream(events);
    }
    PinnedSession session = sessions.get(((Number) flags.get("session")).longValue());
    int changes = 0;
    if (session != null) {
      context.setSessionService(() -> session);
      changes = session.enter();
    }
    Tail tail = (Boolean) flags.get("tail") ? new Tail() : null;
    try {
      return run(event, context, report);
    } finally {
      if (session != null) {
        session.leave(changes, report);
      }
      if (tail != null) {
        report.put("log", tail.read());
      }
    }
  }

  private byte[] run(byte[] event, ContextImpl context, Map<String, Object> report) {
    try {
      return started.handle(event, context);
    } catch (Failure failure) {
      report.put("failure", failure.report());
      return new byte[0];
    }
  }

  public Iterator<ByteBuffer> stream(
      String trace, byte[] headers, byte[] event, Map<String, Object> flags) {
    String request = (String) flags.get("id");
    Events events = new Events();
    streams.put(request, events);
    CompletableFuture<ByteBuffer> response =
        CompletableFuture.supplyAsync(() -> handle(trace, headers, event, flags), THREADS);
    response.whenComplete(
        (result, error) -> {
          streams.remove(request);
          events.end(response::join);
        });
    return events;
  }

  public void abandon(String request) {
    Events events = streams.get(request);
    if (events != null) {
      events.abandon();
    }
  }

  public void open_session(long number, String id, String histories) {
    sessions.put(number, new PinnedSession(id, histories));
  }

  public void interrupt(long number) {
    PinnedSession session = sessions.get(number);
    if (session != null) {
      session.interrupt();
    }
  }

  public void close_session(long number) {
    interrupt(number);
    sessions.remove(number);
  }
}
