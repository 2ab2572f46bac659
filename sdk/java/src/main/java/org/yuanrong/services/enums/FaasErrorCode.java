package org.yuanrong.services.enums;

import lombok.AllArgsConstructor;
import lombok.Getter;

/** Codes with which a request fails. */
@Getter
@AllArgsConstructor
public enum FaasErrorCode {
  NONE_ERROR(0, ""),
  FAAS_ERROR(500, "internal error"),
  FAAS_INIT_ERROR(6001, "the instance did not start"),
  ENTRY_NOT_FOUND(4001, "the handler cannot be found"),
  FUNCTION_RUN_ERROR(4002, "the handler has thrown an exception"),
  RESPONSE_EXCEED_LIMIT(4004, "the result is too large"),
  INITIALIZE_FUNCTION_ERROR(4009, "the initializer has thrown an exception"),
  INVOKE_FUNCTION_TIMEOUT(4010, "the handler took too long"),
  INIT_FUNCTION_FAIL(4201, "the initializer failed"),
  INIT_FUNCTION_TIMEOUT(4211, "the initializer took too long"),
  REQUEST_BODY_EXCEED_LIMIT(4140, "the body is too large");

  private final int code;
  private final String errorMessage;
}
