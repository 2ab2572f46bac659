package org.yuanrong.errorcode;

import java.io.Serializable;
import java.util.HashMap;
import java.util.Map;
import lombok.EqualsAndHashCode;
import lombok.Getter;
import lombok.RequiredArgsConstructor;

/**
 * The number of an error, the same in every language. Not all have a constant: use {@code equals}.
 */
@Getter
@EqualsAndHashCode
@RequiredArgsConstructor
public class ErrorCode implements Serializable {
  private static final Map<Integer, ErrorCode> CONSTANTS = new HashMap<>();

  public static final ErrorCode ERR_OK = constant(0);
  public static final ErrorCode ERR_PARAM_INVALID = constant(1001);
  public static final ErrorCode ERR_RESOURCE_NOT_ENOUGH = constant(1002);
  public static final ErrorCode ERR_INSTANCE_NOT_FOUND = constant(1003);
  public static final ErrorCode ERR_INSTANCE_DUPLICATED = constant(1004);
  public static final ErrorCode ERR_INVOKE_RATE_LIMITED = constant(1005);
  public static final ErrorCode ERR_RESOURCE_CONFIG_ERROR = constant(1006);
  public static final ErrorCode ERR_INSTANCE_EXITED = constant(1007);
  public static final ErrorCode ERR_EXTENSION_META_ERROR = constant(1008);
  public static final ErrorCode ERR_USER_CODE_LOAD = constant(2001);
  public static final ErrorCode ERR_USER_FUNCTION_EXCEPTION = constant(2002);
  public static final ErrorCode ERR_REQUEST_BETWEEN_RUNTIME_BUS = constant(3001);
  public static final ErrorCode ERR_INNER_COMMUNICATION = constant(3002);
  public static final ErrorCode ERR_INNER_SYSTEM_ERROR = constant(3003);
  public static final ErrorCode ERR_DISCONNECT_FRONTEND_BUS = constant(3004);
  public static final ErrorCode ERR_ETCD_OPERATION_ERROR = constant(3005);
  public static final ErrorCode ERR_BUS_DISCONNECTION = constant(3006);
  public static final ErrorCode ERR_REDIS_OPERATION_ERROR = constant(3007);
  public static final ErrorCode ERR_INCORRECT_INIT_USAGE = constant(4001);
  public static final ErrorCode ERR_INIT_CONNECTION_FAILED = constant(4002);
  public static final ErrorCode ERR_DESERIALIZATION_FAILED = constant(4003);
  public static final ErrorCode ERR_INSTANCE_ID_EMPTY = constant(4004);
  public static final ErrorCode ERR_GET_OPERATION_FAILED = constant(4005);
  public static final ErrorCode ERR_INCORRECT_FUNCTION_USAGE = constant(4006);
  public static final ErrorCode ERR_INCORRECT_CREATE_USAGE = constant(4007);
  public static final ErrorCode ERR_INCORRECT_INVOKE_USAGE = constant(4008);
  public static final ErrorCode ERR_INCORRECT_KILL_USAGE = constant(4009);
  public static final ErrorCode ERR_PARSE_INVOKE_RESPONSE_ERROR = constant(4010);
  public static final ErrorCode ERR_ROCKSDB_FAILED = constant(4201);
  public static final ErrorCode ERR_SHARED_MEMORY_LIMITED = constant(4202);
  public static final ErrorCode ERR_OPERATE_DISK_FAILED = constant(4203);
  public static final ErrorCode ERR_INSUFFICIENT_DISK_SPACE = constant(4204);
  public static final ErrorCode ERR_CONNECTION_FAILED = constant(4205);
  public static final ErrorCode ERR_KEY_ALREADY_EXIST = constant(4206);
  public static final ErrorCode ERR_DATASYSTEM_FAILED = constant(4299);
  public static final ErrorCode ERR_KEY_LOST = constant(422900);
  public static final ErrorCode ERR_INTERRUPTED = constant(9008);
  public static final ErrorCode ERR_DEPENDENCY_FAILED = constant(4306);
  public static final ErrorCode ERR_SESSION_TIMEOUT = constant(5001);
  public static final ErrorCode ERR_SESSION_INTERRUPTED = constant(5002);
  public static final ErrorCode ERR_SESSION_NOT_WAITING = constant(5003);
  public static final ErrorCode ERR_FINALIZED = constant(9000);
  public static final ErrorCode ERR_CREATE_RETURN_BUFFER = constant(9001);
  public static final ErrorCode ERR_JOB_USER_CODE_EXCEPTION = constant(50001);
  public static final ErrorCode ERR_JOB_RUNTIME_EXCEPTION = constant(50002);
  public static final ErrorCode ERR_JOB_INNER_SYSTEM_EXCEPTION = constant(50003);

  private static final long serialVersionUID = 1L;

  private final int value;

  /** Returns the constant with this number if there is one, so that {@code ==} works too. */
  public static ErrorCode of(int value) {
    return CONSTANTS.getOrDefault(value, new ErrorCode(value));
  }

  private static ErrorCode constant(int value) {
    ErrorCode code = new ErrorCode(value);
    CONSTANTS.put(value, code);
    return code;
  }

  @Override
  public String toString() {
    return Integer.toString(value);
  }
}
