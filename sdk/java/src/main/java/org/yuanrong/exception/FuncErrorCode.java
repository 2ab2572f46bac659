package org.yuanrong.exception;

import lombok.Getter;
import lombok.RequiredArgsConstructor;

/** The codes of a {@link JNIException}. */
@Getter
@RequiredArgsConstructor
public enum FuncErrorCode {
  ERR_DATA_SYSTEM_EXCEPTION(1000, "the data system failed"),
  ERR_GET_DATA_TIMEOUT(1001, "the data did not come in time"),
  ERR_GET_DATA_INTERRUPT(1002, "the wait for data was interrupted"),
  ERR_OBJECT_REF_IS_NULL(1003, "the reference is null"),
  ERR_OBJECT_REF_LIST_IS_NULL(1004, "the list of references is null"),
  ERR_EXECUTE_REQUEST_ERROR(1005, "the request failed"),
  ERR_PARSE_INVOKE_RESPONSE_ERROR(1006, "the response cannot be read"),
  ERR_INVOKE_FUNCTION_ERR(1007, "the call failed"),
  ERR_TIMEOUT_INVALID(1008, "the timeout is invalid"),
  ERR_PUT_INTERVAL_INVALID(1009, "the interval between puts is invalid"),
  ERR_PUT_RETRY_TIME_INVALID(1010, "the number of retries is invalid");

  private final int value;
  private final String desc;
}
