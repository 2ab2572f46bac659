package org.yuanrong.runtime;

import java.lang.reflect.Executable;
import java.util.HashMap;
import java.util.List;
import java.util.Locale;
import java.util.Map;
import java.util.Objects;
import java.util.concurrent.ConcurrentHashMap;
import java.util.stream.Collectors;
import org.yuanrong.ConfigManager;
import org.yuanrong.CreateParam;
import org.yuanrong.FunctionWrapper;
import org.yuanrong.GetParams;
import org.yuanrong.GroupOptions;
import org.yuanrong.InvokeOptions;
import org.yuanrong.MSetParam;
import org.yuanrong.SetParam;
import org.yuanrong.api.InvokeArg;
import org.yuanrong.api.Node;
import org.yuanrong.exception.YRException;
import org.yuanrong.function.YRFuncVoid0;
import org.yuanrong.jni.LibRuntimeConfig;
import org.yuanrong.libruntime.generated.Libruntime.FunctionMeta;
import org.yuanrong.libruntime.generated.Libruntime.LanguageType;
import org.yuanrong.runtime.client.KVManager;
import org.yuanrong.runtime.client.ObjectRef;
import org.yuanrong.runtime.server.Instance;
import org.yuanrong.storage.InternalWaitResult;
import org.yuanrong.storage.WaitResult;
import org.yuanrong.stream.Consumer;
import org.yuanrong.stream.Producer;
import org.yuanrong.stream.ProducerConfig;
import org.yuanrong.stream.Streams;
import org.yuanrong.stream.SubscriptionConfig;
import org.yuanrong.utils.SdkUtils;

/**
 * A {@link Runtime} over the calling thread's session. It is an adapter: the SDK does not go
 * through it.
 */
public class ClusterModeRuntime implements Runtime {
  private static final Map<String, ObjectRef> HELD = new ConcurrentHashMap<>();
  private static final Map<String, String> ALIASES = new ConcurrentHashMap<>();

  @Override
  public void init(LibRuntimeConfig config) throws YRException {
    Session.open(config.toConfig());
  }

  @Override
  public boolean isDriver() {
    return ConfigManager.getInstance().isDriver();
  }

  @Override
  public void Finalize() {
    ifOpen(Session::closeCurrent);
  }

  @Override
  public void Finalize(String context, int remaining) {
    ifOpen(() -> Session.of(context).close());
  }

  @Override
  public void exit() {
    ifOpen(() -> Session.current().exit());
  }

  @Override
  public List<Node> nodes() throws YRException {
    return Session.current().nodes();
  }

  @Override
  public ObjectRef put(Object value, long retries, long intervalMs) throws YRException {
    return Session.current().objects().put(value);
  }

  @Override
  public ObjectRef put(Object value, long retries, long intervalMs, CreateParam param)
      throws YRException {
    Warnings.check(param);
    return Session.current().objects().put(value);
  }

  @Override
  public Object get(ObjectRef ref, int timeoutSec) throws YRException {
    return Session.current().objects().get(ref, timeoutSec);
  }

  @Override
  public List<Object> get(List<ObjectRef> refs, int timeoutSec, boolean allowPartial)
      throws YRException {
    return Session.current().objects().get(refs, timeoutSec, allowPartial);
  }

  @Override
  public InternalWaitResult wait(List<String> ids, int waitNum, int timeoutSec) throws YRException {
    List<ObjectRef> refs = ids.stream().map(ObjectRef::new).collect(Collectors.toList());
    WaitResult result = Session.current().objects().await(refs, waitNum, timeoutSec);
    return new InternalWaitResult(
        idsOf(result.getReady()), idsOf(result.getUnready()), new HashMap<>());
  }

  @Override
  public void decreaseReference(List<String> ids) {
    ids.stream().map(HELD::remove).filter(Objects::nonNull).forEach(ObjectRef::release);
  }

  @Override
  public FunctionWrapper getJavaFunction(FunctionMeta meta) throws YRException {
    try {
      Class<?> owner =
          Class.forName(meta.getClassName(), false, Thread.currentThread().getContextClassLoader());
      List<Executable> found = Members.find(owner, meta.getFunctionName(), meta.getSignature());
      if (found.isEmpty()) {
        throw Errors.invalid("method not found:" + meta.getFunctionName());
      }
      return new FunctionWrapper(found.get(0), meta);
    } catch (ClassNotFoundException e) {
      throw Errors.invalid("class not found:" + meta.getClassName());
    }
  }

  @Override
  public String invokeByName(FunctionMeta meta, List<InvokeArg> args, InvokeOptions options)
      throws YRException {
    return hold(callee(meta, null).call(options, args.toArray()));
  }

  @Override
  public ObjectRef invokeJavaByName(FunctionMeta meta, InvokeOptions options, Object... args)
      throws YRException {
    return callee(meta, getJavaFunction(meta).getReturnType().orElse(null)).call(options, args);
  }

  @Override
  public void cancel(String id) {
    ifOpen(() -> Session.current().objects().cancel(new ObjectRef(id)));
  }

  @Override
  public String createInstance(FunctionMeta meta, List<InvokeArg> args, InvokeOptions options)
      throws YRException {
    return callee(meta, null).create(meta.getName(), meta.getNs(), options, args.toArray());
  }

  @Override
  public String invokeInstance(
      FunctionMeta meta, String instance, List<InvokeArg> args, InvokeOptions options)
      throws YRException {
    return hold(callee(meta, null).callOn(resolve(instance), options, args.toArray()));
  }

  @Override
  public void terminateInstance(String instance) throws YRException {
    Session.current().instances().terminate(resolve(instance), false);
  }

  @Override
  public void terminateInstanceSync(String instance) throws YRException {
    Session.current().instances().terminate(resolve(instance), true);
  }

  @Override
  public String getRealInstanceId(String instance) throws YRException {
    return Session.current().instances().realId(resolve(instance));
  }

  @Override
  public void saveRealInstanceId(String instance, String realId, InvokeOptions options)
      throws YRException {
    ALIASES.put(instance, realId);
  }

  @Override
  public String getInstanceRoute(String instance) throws YRException {
    return ""; // an ID names the owner node of its instance
  }

  @Override
  public void saveInstanceRoute(String instance, String route) throws YRException {}

  @Override
  public void saveState(int timeoutSec) throws YRException {
    Instance.current("saveState").save(Session.millis(timeoutSec, "saveState"));
  }

  @Override
  public void loadState(int timeoutSec) throws YRException {
    Instance.current("loadState").load(Session.millis(timeoutSec, "loadState"));
  }

  @Override
  public void groupCreate(String name, GroupOptions options) throws YRException {
    Session.current().instances().startGroup(name, options);
  }

  @Override
  public void groupWait(String name) throws YRException {
    Session.current().instances().awaitGroup(name);
  }

  @Override
  public void groupTerminate(String name) {
    ifOpen(() -> Session.current().instances().endGroup(name));
  }

  private static Callee callee(FunctionMeta meta, Class<?> result) {
    String language =
        meta.getLanguage() == LanguageType.Golang
            ? "go"
            : meta.getLanguage().name().toLowerCase(Locale.ROOT);
    String module = meta.getModuleName().isEmpty() ? meta.getClassName() : meta.getModuleName();
    return new Callee(
        language,
        module,
        meta.getFunctionName() + meta.getSignature(),
        SdkUtils.urnOf(meta.getFunctionID()),
        result);
  }

  private static String hold(ObjectRef result) {
    HELD.put(result.getObjId(), result);
    return result.getObjId();
  }

  private static String resolve(String instance) {
    return instance == null ? null : ALIASES.getOrDefault(instance, instance);
  }

  private static List<String> idsOf(List<ObjectRef> refs) {
    return refs.stream().map(ObjectRef::getObjId).collect(Collectors.toList());
  }

  /**
   * Runs an operation that declares no exception. Without a session there is nothing for it to end.
   */
  private static void ifOpen(YRFuncVoid0 operation) {
    try {
      operation.apply();
    } catch (Exception e) {
      if (Session.find() != null) {
        throw new IllegalStateException(e);
      }
    }
  }

  @Override
  public KVManager getKVManager() {
    return KVManager.getSingleton();
  }

  @Override
  public void KVWrite(String key, byte[] value, SetParam param) throws YRException {
    KeyStore.set(key, value, param);
  }

  @Override
  public void KVMSetTx(List<String> keys, List<byte[]> values, MSetParam param) throws YRException {
    KeyStore.setAll(keys, values, param);
  }

  @Override
  public byte[] KVRead(String key, int timeoutMs) throws YRException {
    return KeyStore.get(key, timeoutMs);
  }

  @Override
  public List<byte[]> KVRead(List<String> keys, int timeoutMs, boolean allowPartial)
      throws YRException {
    return KeyStore.getAll(keys, timeoutMs, allowPartial);
  }

  @Override
  public List<byte[]> KVGetWithParam(List<String> keys, GetParams params, int timeoutMs)
      throws YRException {
    return KeyStore.getParts(keys, params, timeoutMs);
  }

  @Override
  public void KVDel(String key) throws YRException {
    KeyStore.delete(key);
  }

  @Override
  public List<String> KVDel(List<String> keys) throws YRException {
    return KeyStore.deleteAll(keys);
  }

  @Override
  public Producer createStreamProducer(String stream, ProducerConfig config) throws YRException {
    return Streams.createProducer(stream, config);
  }

  @Override
  public Consumer createStreamConsumer(String stream, SubscriptionConfig config, boolean autoAck)
      throws YRException {
    return Streams.subscribe(stream, config, autoAck);
  }

  @Override
  public void deleteStream(String stream) throws YRException {
    Streams.delete(stream);
  }

  @Override
  public long queryGlobalProducersNum(String stream) throws YRException {
    return Streams.producers(stream);
  }

  @Override
  public long queryGlobalConsumersNum(String stream) throws YRException {
    return Streams.consumers(stream);
  }
}
