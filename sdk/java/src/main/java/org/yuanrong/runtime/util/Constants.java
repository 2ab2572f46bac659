package org.yuanrong.runtime.util;

/** Defaults, and the keys of options and of exported handles. */
public class Constants {
  public static final int NO_TIMEOUT = -1;
  public static final int SEC_TO_MS = 1000;
  public static final int DEFAULT_GET_TIMEOUT_SEC = 300;
  public static final int DEFAULT_GET_DATA_TIMEOUT_SEC = 5;
  public static final int DEFAULT_GET_DATA_TIMEOUT_MS = 5000;
  public static final int DEFAULT_CPU = 500;
  public static final int DEFAULT_MEMORY = 500;
  public static final int DEFAULT_HTTP_IO_THREAD_CNT = 100;
  public static final int DEFAULT_HTTP_IDLE_TIME = 120;
  public static final long DEFAULT_PUT_INTERVAL_TIME = 5000L;
  public static final long DEFAULT_RETRY_TIME = 1L;

  public static final String CONCURRENCY = "Concurrency";

  public static final String INSTANCE_KEY = "instanceKey";
  public static final String INSTANCE_ID = "instanceID";
  public static final String INSTANCE_NAME = "instanceName";
  public static final String INSTANCE_NS = "instanceNs";
  public static final String INSTANCE_ROUTE = "instanceRoute";
  public static final String FUNCTION_ID = "functionId";
  public static final String FUNCTION_KEY = "functionKey";
  public static final String CLASS_NAME = "className";
  public static final String MODULE_NAME = "moduleName";
  public static final String LANGUAGE_KEY = "targetLanguage";
  public static final String API_TYPE = "apiType";
  public static final String NEED_ORDER = "needOrder";

  public static final String EMPTY_STRING = "";
  public static final String SPACE = " ";
  public static final String BACKSLASH = "/";
  public static final String KEY_USER_INIT_ENTRY = "userInitEntry";
  public static final String KEY_USER_CALL_ENTRY = "userCallEntry";
  public static final String LOG_REQUEST_ID = "YRLogRequestID";
  public static final String CFF_LOG_TYPE = "X-Cff-Log-Type";
  public static final String REQUEST_ID = "requestID";
  public static final String LOGGER_TYPE = "logger";
  public static final String STD_TYPE = "std";
  public static final String POST_START_EXEC = "POST_START_EXEC";
  public static final String AUTHORIZATION = "authorization";
  public static final String PATTERN_FAAS_ENTRY = "^[^/]*.[^/]*$";

  public static final int INDEX_FIRST = 0;
  public static final int INDEX_SECOND = 1;
  public static final int INDEX_THIRD = 2;
  public static final int INDEX_FOURTH = 3;
  public static final int INDEX_FIFTH = 4;
  public static final int INDEX_SIXTH = 5;
}
