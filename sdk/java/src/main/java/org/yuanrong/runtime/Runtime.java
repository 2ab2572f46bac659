package org.yuanrong.runtime;

import java.util.List;
import org.yuanrong.CreateParam;
import org.yuanrong.FunctionWrapper;
import org.yuanrong.GroupOptions;
import org.yuanrong.InvokeOptions;
import org.yuanrong.api.InvokeArg;
import org.yuanrong.api.Node;
import org.yuanrong.exception.YRException;
import org.yuanrong.jni.LibRuntimeConfig;
import org.yuanrong.libruntime.generated.Libruntime.FunctionMeta;
import org.yuanrong.runtime.client.ObjectRef;
import org.yuanrong.storage.InternalWaitResult;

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
}
