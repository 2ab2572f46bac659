package org.yuanrong.services.runtime.action;

import org.yuanrong.services.logger.UserFunctionLogger;

/** Another name of {@link UserFunctionLogger}. */
public class FunctionLoggerImpl extends UserFunctionLogger {}
