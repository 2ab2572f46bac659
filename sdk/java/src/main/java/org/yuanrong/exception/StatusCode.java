package org.yuanrong.exception;

import java.util.Arrays;
import java.util.Collections;
import java.util.HashSet;
import java.util.Set;

/** The status codes of the data system. */
public class StatusCode {
  public static final int K_OK = 0;
  public static final int K_DUPLICATED = 1;
  public static final int K_INVALID = 2;
  public static final int K_NOT_FOUND = 3;
  public static final int K_KVSTORE_ERROR = 4;
  public static final int K_RUNTIME_ERROR = 5;
  public static final int K_OUT_OF_MEMORY = 6;
  public static final int K_IO_ERROR = 7;
  public static final int K_NOT_READY = 8;
  public static final int K_NOT_AUTHORIZED = 9;
  public static final int K_UNKNOWN_ERROR = 10;
  public static final int K_INTERRUPTED = 11;
  public static final int K_OUT_OF_RANGE = 12;
  public static final int K_NO_SPACE = 13;
  public static final int K_NOT_LEADER_MASTER = 14;
  public static final int K_RECOVERY_ERROR = 15;
  public static final int K_RECOVERY_IN_PROGRESS = 16;
  public static final int K_FILE_NAME_TOO_LONG = 17;
  public static final int K_FILE_LIMIT_REACHED = 18;
  public static final int K_TRY_AGAIN = 19;
  public static final int K_DATA_INCONSISTENCY = 20;
  public static final int K_SHUTTING_DOWN = 21;
  public static final int K_WORKER_ABNORMAL = 22;
  public static final int K_CLIENT_WORKER_DISCONNECT = 23;
  public static final int K_WORKER_DEADLOCK = 24;

  public static final int K_RPC_CANCELLED = 1000;
  public static final int K_RPC_DEADLINE_EXCEEDED = 1001;
  public static final int K_RPC_UNAVAILABLE = 1002;
  public static final int K_RPC_STREAM_END = 1003;

  public static final int K_OC_ALREADY_SEALED = 2000;
  public static final int K_OC_OBJECT_NOT_IN_USED = 2001;
  public static final int K_OC_REMOTE_GET_NOT_ENOUGH = 2002;

  public static final int K_SC_STREAM_NOT_FOUND = 3000;
  public static final int K_SC_PRODUCER_NOT_FOUND = 3001;
  public static final int K_SC_CONSUMER_NOT_FOUND = 3002;

  public static final int K_FC_BUSY = 4000;
  public static final int K_FC_FRAGMENT_ERROR = 4001;
  public static final int K_FC_NOT_FLUSHED = 4002;
  public static final int K_FC_SEVERE_ERROR = 4003;
  public static final int K_FC_HARD_LIMIT = 4004;
  public static final int K_FC_SOFT_LIMIT = 4005;
  public static final int K_FC_UPDATE_NEEDED = 4006;
  public static final int K_FC_FILE_CLOSED = 4007;
  public static final int K_FC_DIRECTORY_NOT_EMPTY = 4008;
  public static final int K_FC_FILE_ALREADY_WRITING = 4009;
  public static final int K_FC_FAIL_QUORUM_WRITE = 4010;
  public static final int K_FC_FAIL_QUORUM_READ = 4011;
  public static final int K_FC_RETRY_LAST_COMMIT = 4012;
  public static final int K_FC_CATCHUP_PENDING = 4013;
  public static final int K_FC_FLUSH_PENDING = 4014;

  /** The codes after which another try may succeed. */
  public static final Set<Integer> RETRY_ERR_CDOE_SET =
      Collections.unmodifiableSet(
          new HashSet<>(
              Arrays.asList(
                  K_OUT_OF_MEMORY,
                  K_NOT_FOUND,
                  K_TRY_AGAIN,
                  K_RPC_CANCELLED,
                  K_RPC_DEADLINE_EXCEEDED,
                  K_RPC_UNAVAILABLE)));
}
