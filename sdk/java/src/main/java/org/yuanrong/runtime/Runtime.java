package org.yuanrong.runtime;

import java.util.List;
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
import org.yuanrong.jni.LibRuntimeConfig;
import org.yuanrong.libruntime.generated.Libruntime.FunctionMeta;
import org.yuanrong.runtime.client.KVManager;
import org.yuanrong.runtime.client.ObjectRef;
import org.yuanrong.storage.InternalWaitResult;
import org.yuanrong.stream.Consumer;
import org.yuanrong.stream.Producer;
import org.yuanrong.stream.ProducerConfig;
import org.yuanrong.stream.SubscriptionConfig;

/**
 * The operations of {@code YR} in terms of IDs. A result that is returned as an ID lives until
 * {@link #decreaseReference}.
 */
public interface Runtime {
  void init(LibRuntimeConfig config) throws YRException;

  boolean isDriver();

  void Finalize();

  void Finalize(String context, int remaining);

  void exit();

  List<Node> nodes() throws YRException;

  ObjectRef put(Object value, long retries, long intervalMs) throws YRException;

  ObjectRef put(Object value, long retries, long intervalMs, CreateParam param) throws YRException;

  Object get(ObjectRef ref, int timeoutSec) throws YRException;

  List<Object> get(List<ObjectRef> refs, int timeoutSec, boolean allowPartial) throws YRException;

  InternalWaitResult wait(List<String> ids, int waitNum, int timeoutSec) throws YRException;

  void decreaseReference(List<String> ids);

  FunctionWrapper getJavaFunction(FunctionMeta meta) throws YRException;

  String invokeByName(FunctionMeta meta, List<InvokeArg> args, InvokeOptions options)
      throws YRException;

  ObjectRef invokeJavaByName(FunctionMeta meta, InvokeOptions options, Object... args)
      throws YRException;

  void cancel(String id);

  String createInstance(FunctionMeta meta, List<InvokeArg> args, InvokeOptions options)
      throws YRException;

  String invokeInstance(
      FunctionMeta meta, String instance, List<InvokeArg> args, InvokeOptions options)
      throws YRException;

  void terminateInstance(String instance) throws YRException;

  void terminateInstanceSync(String instance) throws YRException;

  String getRealInstanceId(String instance) throws YRException;

  void saveRealInstanceId(String instance, String realId, InvokeOptions options) throws YRException;

  String getInstanceRoute(String instance) throws YRException;

  void saveInstanceRoute(String instance, String route) throws YRException;

  void saveState(int timeoutSec) throws YRException;

  void loadState(int timeoutSec) throws YRException;

  void groupCreate(String name, GroupOptions options) throws YRException;

  void groupWait(String name) throws YRException;

  void groupTerminate(String name);

  KVManager getKVManager();

  void KVWrite(String key, byte[] value, SetParam param) throws YRException;

  void KVMSetTx(List<String> keys, List<byte[]> values, MSetParam param) throws YRException;

  byte[] KVRead(String key, int timeoutMs) throws YRException;

  List<byte[]> KVRead(List<String> keys, int timeoutMs, boolean allowPartial) throws YRException;

  List<byte[]> KVGetWithParam(List<String> keys, GetParams params, int timeoutMs)
      throws YRException;

  void KVDel(String key) throws YRException;

  List<String> KVDel(List<String> keys) throws YRException;

  Producer createStreamProducer(String stream, ProducerConfig config) throws YRException;

  Consumer createStreamConsumer(String stream, SubscriptionConfig config, boolean autoAck)
      throws YRException;

  void deleteStream(String stream) throws YRException;

  long queryGlobalProducersNum(String stream) throws YRException;

  long queryGlobalConsumersNum(String stream) throws YRException;
}
