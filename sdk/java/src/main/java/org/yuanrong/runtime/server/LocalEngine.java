package org.yuanrong.runtime.server;

import java.nio.charset.StandardCharsets;
import java.util.ArrayList;
import java.util.Arrays;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.UUID;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.ConcurrentHashMap;
import java.util.concurrent.atomic.AtomicLong;
import lombok.RequiredArgsConstructor;
import lombok.SneakyThrows;
import org.yuanrong.Config;
import org.yuanrong.errorcode.ErrorCode;
import org.yuanrong.exception.YRException;
import org.yuanrong.jni.Core;
import org.yuanrong.jni.EditionRules;
import org.yuanrong.jni.IncomingValue;
import org.yuanrong.jni.Local;
import org.yuanrong.jni.OutgoingValue;
import org.yuanrong.jni.Tasks;
import org.yuanrong.jni.Waiting;
import org.yuanrong.runtime.Engine;
import org.yuanrong.runtime.Errors;
import org.yuanrong.runtime.Waits;

/**
 * Local mode, which replaces only the node: values become the same bytes, and the same code runs
 * the calls. Objects live until the session ends. Not for programs.
 */
public final class LocalEngine implements Engine {
  /** Shared by all sessions, so that an old reference never names a new object. */
  private static final AtomicLong NUMBERS = new AtomicLong();

  private static final String FINALIZED = "already finalized";

  final UserLoader loader = new UserLoader(Thread.currentThread().getContextClassLoader());

  private final String job = "job-" + UUID.randomUUID().toString().substring(0, 8);
  private final String edition;
  private final Map<String, LocalObject> objects = new ConcurrentHashMap<>();
  private volatile boolean closed;

  // These are guarded by this.
  private final List<Target> targets = new ArrayList<>();
  private final Map<String, Integer> instances = new HashMap<>(); // positions in targets, by ID
  private final Map<List<String>, LocalWorker> named = new HashMap<>(); // by namespace and name
  private LocalWorker functions;

  /** A function, or an instance, which has no symbol. */
  @RequiredArgsConstructor
  private static final class Target {
    final LocalWorker worker;
    final String symbol;
    final int retries;
  }

  public LocalEngine(Config config) throws YRException {
    edition = config.getEdition();
    editionHas(EditionRules.EXACT_VALUES); // throws for an unknown edition
    if (config.getCustomEnvs() != null && !config.getCustomEnvs().isEmpty()) {
      throw Errors.needsCluster("customEnvs");
    }
  }

  @Override
  public String info(String name) {
    return name.equals("job") ? job : name.equals("edition") ? edition : "";
  }

  @Override
  @SneakyThrows(YRException.class) // only in the constructor
  public boolean editionHas(String rule) {
    return Local.editionHas(edition, rule);
  }

  @Override
  public void put(OutgoingValue value, byte[] id) throws YRException {
    System.arraycopy(store(value).idBytes(), 0, id, 0, Core.ID_SIZE);
  }

  LocalObject store(OutgoingValue value) throws YRException {
    LocalObject object = new LocalObject(NUMBERS.incrementAndGet());
    object.succeed(Local.write(value));
    objects.put(object.id, object);
    return object;
  }

  LocalObject find(byte[] id) throws YRException {
    String text = new String(id, StandardCharsets.UTF_8);
    LocalObject object = objects.get(text);
    checkOpen();
    if (object == null) {
      throw Errors.of(
          ErrorCode.ERR_DATASYSTEM_FAILED,
          "object " + text + " does not exist in this local session");
    }
    return object;
  }

  private List<LocalObject> findAll(byte[] ids) throws YRException {
    List<LocalObject> found = new ArrayList<>();
    for (int at = 0; at < ids.length; at += Core.ID_SIZE) {
      found.add(find(Arrays.copyOfRange(ids, at, at + Core.ID_SIZE)));
    }
    return found;
  }

  @Override
  public void retain(byte[] id) {}

  @Override
  public void release(byte[] id) {}

  @Override
  public void get(byte[] id, long timeout, IncomingValue into) throws YRException {
    awaitOne(id, 0, timeout).read(into);
  }

  @Override
  public byte[] await(byte[] ids, int least, int flags, long timeout) throws YRException {
    Waits.park(this, ids, least, flags, timeout);
    List<LocalObject> all = findAll(ids);
    byte[] states = new byte[all.size()];
    for (int i = 0; i < states.length; i++) {
      states[i] = all.get(i).state.getNow(Core.PENDING);
    }
    return states;
  }

  private LocalObject awaitOne(byte[] id, int flags, long timeout) throws YRException {
    if (!Waits.park(this, id, 1, flags, timeout)) {
      throw Errors.of(
          ErrorCode.ERR_GET_OPERATION_FAILED,
          find(id).id + " is not ready after " + timeout + " ms");
    }
    return find(id);
  }

  @Override
  public CompletableFuture<Byte> watch(byte[] id, int flags) throws YRException {
    LocalObject object = find(id);
    return (flags == Waiting.ITEMS ? ((LocalCall) object).nextItem() : object.state)
        .thenApply(state -> state);
  }

  @Override
  public synchronized int define(String[] pairs) throws YRException {
    Local.checkOptions(pairs, false);
    Map<String, String> options = supported(pairs);
    if (functions == null) {
      functions = new LocalWorker(this, null, Integer.MAX_VALUE); // calls may wait for each other
      functions.start();
    }
    targets.add(
        new Target(functions, symbolOf(options), Integer.parseInt(options.get("retry_times"))));
    return targets.size() - 1;
  }

  @Override
  public synchronized void call(
      int number, byte[] method, OutgoingValue arguments, String trace, int window, byte[] id)
      throws YRException {
    checkOpen();
    Target target = targets.get(number);
    LocalCall call =
        method == null
            ? newCall(Tasks.FUNCTION, target.symbol, arguments, window)
            : newCall(Tasks.METHOD, new String(method, StandardCharsets.UTF_8), arguments, window);
    call.retries = target.retries;
    target.worker.submit(call);
    System.arraycopy(call.idBytes(), 0, id, 0, Core.ID_SIZE);
  }

  private LocalCall newCall(byte kind, String symbol, OutgoingValue arguments, int window)
      throws YRException {
    byte[] name = ((char) kind + symbol).getBytes(StandardCharsets.UTF_8);
    LocalCall call = new LocalCall(NUMBERS.incrementAndGet(), name, Local.write(arguments), window);
    call.dependencies.addAll(findAll(Local.referencesIn(arguments)));
    objects.put(call.id, call);
    return call;
  }

  @Override
  public void cancel(byte[] id) throws YRException {
    LocalObject call = find(id);
    if (call instanceof LocalCall && ((LocalCall) call).name[0] == Tasks.FUNCTION) {
      ((LocalCall) call)
          .abort(
              ErrorCode.ERR_INNER_SYSTEM_ERROR.getValue(),
              "invalid get obj, the obj has been cancelled.");
    }
  }

  @Override
  public byte[] nextItem(byte[] generator, long timeout) throws YRException {
    LocalObject item = ((LocalCall) awaitOne(generator, Waiting.ITEMS, timeout)).take();
    return item == null ? null : item.idBytes();
  }

  @Override
  public void closeItems(byte[] generator) {
    LocalObject call = objects.get(new String(generator, StandardCharsets.UTF_8));
    if (call != null) {
      ((LocalCall) call).closeItems();
    }
  }

  @Override
  public synchronized String create(String[] pairs, OutgoingValue arguments) throws YRException {
    int concurrency = Local.checkOptions(pairs, true);
    Map<String, String> options = supported(pairs);
    List<String> name = Arrays.asList(options.get("namespace"), options.get("name"));
    LocalWorker worker = options.containsKey("name") ? named.get(name) : null;
    if (worker == null || worker.isStopped()) {
      worker =
          new LocalWorker(
              this, newCall(Tasks.CONSTRUCT, symbolOf(options), arguments, -1), concurrency);
      named.put(name, worker);
      instances.put(worker.constructor.id, targets.size());
      targets.add(new Target(worker, null, 0));
      worker.submit(worker.constructor);
      worker.start();
    }
    return worker.constructor.id;
  }

  @Override
  public synchronized int bind(String instance) throws YRException {
    checkOpen();
    if (!instances.containsKey(instance)) {
      throw Errors.of(
          ErrorCode.ERR_INSTANCE_NOT_FOUND,
          "instance " + instance + " does not exist in this local session");
    }
    return instances.get(instance);
  }

  private synchronized LocalWorker workerOf(String instance) throws YRException {
    return targets.get(bind(instance)).worker;
  }

  @Override
  public String awaitInstance(String instance, long timeout) throws YRException {
    awaitOne(workerOf(instance).constructor.idBytes(), 0, timeout).check();
    return instance;
  }

  @Override
  public void kill(String instance, boolean wait, long timeout) throws YRException {
    workerOf(instance)
        .stop(ErrorCode.ERR_INSTANCE_EXITED.getValue(), "the instance was terminated");
  }

  @Override
  public void close() {
    List<Target> all;
    synchronized (this) {
      closed = true;
      all = new ArrayList<>(targets);
    }
    all.forEach(target -> target.worker.stop(ErrorCode.ERR_FINALIZED.getValue(), FINALIZED));
    objects.clear();
  }

  private void checkOpen() throws YRException {
    if (closed) {
      throw Errors.of(ErrorCode.ERR_FINALIZED, FINALIZED);
    }
  }

  /** Returns the options by name, or throws for one that would change what the code does. */
  private Map<String, String> supported(String[] pairs) throws YRException {
    checkOpen();
    Map<String, String> options = new HashMap<>();
    for (int i = 0; i < pairs.length; i += 2) {
      if (pairs[i].startsWith("env.")) {
        throw Errors.needsCluster("envVars");
      }
      options.put(pairs[i], pairs[i + 1]);
    }
    if (!options.get("language").equals("java")) {
      throw Errors.needsCluster("calls to " + options.get("language"));
    }
    if (options.containsKey("group")) {
      throw Errors.needsCluster("groups");
    }
    if ("detached".equals(options.get("extension.lifecycle"))) {
      throw Errors.needsCluster("detached instances");
    }
    return options;
  }

  private static String symbolOf(Map<String, String> options) {
    return options.get("module") + "::" + options.getOrDefault("symbol", "");
  }
}
