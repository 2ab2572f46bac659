package org.yuanrong.api;

import java.util.List;
import java.util.Map;
import org.yuanrong.Config;
import org.yuanrong.CreateParam;
import org.yuanrong.YRCall;
import org.yuanrong.exception.YRException;
import org.yuanrong.jobexecutor.YRJobInfo;
import org.yuanrong.jobexecutor.YRJobParam;
import org.yuanrong.jobexecutor.YRJobStatus;
import org.yuanrong.runtime.ClusterModeRuntime;
import org.yuanrong.runtime.Runtime;
import org.yuanrong.runtime.Session;
import org.yuanrong.runtime.Warnings;
import org.yuanrong.runtime.client.KVManager;
import org.yuanrong.runtime.client.ObjectRef;
import org.yuanrong.runtime.config.RuntimeContext;
import org.yuanrong.runtime.server.Instance;
import org.yuanrong.runtime.util.Constants;
import org.yuanrong.storage.WaitResult;
import org.yuanrong.stream.Consumer;
import org.yuanrong.stream.Producer;
import org.yuanrong.stream.ProducerConfig;
import org.yuanrong.stream.Streams;
import org.yuanrong.stream.SubscriptionConfig;

/**
 * Runs functions and instances on a cluster.
 *
 * <pre>{@code
 * YR.init();
 * ObjectRef square = YR.function(Maths::square).invoke(3);
 * InstanceHandler counter = YR.instance(Counter::new).invoke();
 * int nine = (int) YR.get(counter.function(Counter::add).invoke(square));
 * YR.Finalize();
 * }</pre>
 *
 * <p>All methods are safe for concurrent use, and work inside workers without {@code init}.
 * Elsewhere they throw 4001 before it. Timeouts are seconds; 0 looks once, and -1 is no limit.
 */
public class YR extends YRCall {
  private static final int STATE_TIMEOUT_SEC = 30;

  /** Joins the node of this machine, or starts a temporary one. */
  public static ClientInfo init() throws YRException {
    return init(new Config());
  }

  /**
   * Joins a cluster, and begins a job there.
   *
   * @throws YRException 4001 for a second {@code init} or an invalid configuration; 4002 if no node
   *     answers
   */
  public static ClientInfo init(Config config) throws YRException {
    ClientInfo info = new ClientInfo();
    info.setJobID(Session.open(config).config().getJobId());
    if (config.isEnableSetContext()) {
      info.setContext(RuntimeContext.RUNTIME_CONTEXT.get());
    }
    return info;
  }

  /**
   * Ends this thread's job, with all its instances that are not detached.
   *
   * @throws YRException 9000 if there is none
   */
  public static void Finalize() throws YRException {
    Session.closeCurrent();
  }

  /** Ends the job of a context. */
  public static void finalize(String context) throws YRException {
    Session.of(context).close();
  }

  /**
   * @deprecated use {@link #finalize(String)}
   */
  @Deprecated
  public static void Finalize(String context) throws YRException {
    finalize(context);
  }

  /** Makes this thread use the job that {@code init} began with {@code enableSetContext}. */
  public static void setContext(String context) throws YRException {
    Session.of(context);
    RuntimeContext.RUNTIME_CONTEXT.set(context);
  }

  /**
   * Ends this worker in an orderly way. Does nothing in a driver.
   *
   * @throws YRException 4006 outside the cluster
   */
  public static void exit() throws YRException {
    Session.current().exit();
  }

  /**
   * @deprecated use {@link #exit}
   */
  @Deprecated
  public static void Exit() throws YRException {
    exit();
  }

  /** Returns the same operations in terms of IDs. */
  public static Runtime getRuntime() throws YRException {
    Session.current();
    return new ClusterModeRuntime();
  }

  /**
   * Creates an object. A heap buffer is stored entirely, and a direct buffer up to its limit.
   *
   * @throws YRException 1001 for a value that cannot be serialized, and before edition 0.5 for null
   */
  public static <T> ObjectRef put(T value) throws YRException {
    return Session.current().objects().put(value);
  }

  public static <T> ObjectRef put(T value, CreateParam param) throws YRException {
    Warnings.check(param);
    return put(value);
  }

  /** Waits for a value; before edition 0.5, for up to 300 seconds. */
  public static Object get(ObjectRef ref) throws YRException {
    return Session.current().objects().getByEdition(ref, Constants.DEFAULT_GET_TIMEOUT_SEC);
  }

  /**
   * Waits for a value, and reads it as the reference's type.
   *
   * @throws YRException the error of the call; 4005 after the timeout, or if the value is of
   *     another type
   */
  public static Object get(ObjectRef ref, int timeoutSec) throws YRException {
    return Session.current().objects().get(ref, timeoutSec);
  }

  /** Waits for all values, or for the first failure. */
  public static List<Object> get(List<? extends ObjectRef> refs, int timeoutSec)
      throws YRException {
    return get(refs, timeoutSec, false);
  }

  /**
   * Waits for all values. With {@code allowPartial} those that fail or are late are null, if any
   * succeeds.
   */
  public static List<Object> get(
      List<? extends ObjectRef> refs, int timeoutSec, boolean allowPartial) throws YRException {
    return Session.current().objects().get(refs, timeoutSec, allowPartial);
  }

  /**
   * Waits until {@code waitNum} objects are ready or the timeout expires.
   *
   * @throws YRException the error of a failed object
   */
  public static WaitResult wait(List<? extends ObjectRef> refs, int waitNum, int timeoutSec)
      throws YRException {
    return Session.current().objects().await(refs, waitNum, timeoutSec);
  }

  /**
   * Cancels a call and the calls that it made; its result is error 3003. The worker of a running
   * function is stopped. A running method continues.
   */
  public static void cancel(ObjectRef result) throws YRException {
    Session.current().objects().cancel(result);
  }

  public static void saveState() throws YRException {
    saveState(STATE_TIMEOUT_SEC);
  }

  /** In a method of an instance: saves its fields, for {@link #loadState} and for a restart. */
  public static void saveState(int timeoutSec) throws YRException {
    Instance.current("saveState").save(Session.millis(timeoutSec, "saveState"));
  }

  public static void loadState() throws YRException {
    loadState(STATE_TIMEOUT_SEC);
  }

  /**
   * In a method of an instance: later calls go to the saved object, whose {@code yrRecover} runs
   * now.
   */
  public static void loadState(int timeoutSec) throws YRException {
    Instance.current("loadState").load(Session.millis(timeoutSec, "loadState"));
  }

  /**
   * Starts a program on some node, and returns its ID once it is scheduled. It ends with this
   * session at the latest.
   */
  public static String submitJob(YRJobParam job) throws YRException {
    return JobExecutorCaller.submitJob(job);
  }

  /** Returns when the job has ended: by SIGTERM, or SIGKILL 3 s later. */
  public static void stopJob(String id) throws YRException {
    JobExecutorCaller.stopJob(id);
  }

  public static YRJobStatus getJobStatus(String id) throws YRException {
    return JobExecutorCaller.getJobStatus(id);
  }

  public static YRJobInfo getJobInfo(String id) throws YRException {
    return JobExecutorCaller.getYrJobInfo(id);
  }

  /** Returns the jobs that this session has submitted, by ID. */
  public static Map<String, YRJobInfo> listJobs() throws YRException {
    return JobExecutorCaller.listJobs();
  }

  public static Map<String, YRJobInfo> listJobs(String... ids) throws YRException {
    return JobExecutorCaller.listJobs(ids);
  }

  /** Stops a job and forgets it. */
  public static void deleteJob(String id) throws YRException {
    JobExecutorCaller.deleteJob(id);
  }

  /** Returns the nodes of the cluster. */
  public static List<Node> nodes() throws YRException {
    return Session.current().nodes();
  }

  /** Returns the cluster's keys. */
  public static KVManager kv() throws YRException {
    Session.current().handleFor("keys");
    return KVManager.getSingleton();
  }

  public static Producer createProducer(String streamName) throws YRException {
    return createProducer(streamName, new ProducerConfig());
  }

  /**
   * Opens a producer, and makes the stream if it is new. A name has up to 255 of the characters of
   * a key.
   */
  public static Producer createProducer(String streamName, ProducerConfig config)
      throws YRException {
    return Streams.createProducer(streamName, config);
  }

  public static Consumer subscribe(String streamName, SubscriptionConfig config)
      throws YRException {
    return subscribe(streamName, config, false);
  }

  /**
   * Opens a consumer. With {@code autoAck} each receive acknowledges the elements of the previous
   * receive.
   */
  public static Consumer subscribe(String streamName, SubscriptionConfig config, boolean autoAck)
      throws YRException {
    return Streams.subscribe(streamName, config, autoAck);
  }

  /** Deletes a subscription that has no consumer. */
  public static void deleteSubscription(String streamName, String subscriptionName)
      throws YRException {
    Streams.deleteSubscription(streamName, subscriptionName);
  }

  /** Deletes a stream that nobody has open. */
  public static void deleteStream(String streamName) throws YRException {
    Streams.delete(streamName);
  }
}
