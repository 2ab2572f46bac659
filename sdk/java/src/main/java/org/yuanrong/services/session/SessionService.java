package org.yuanrong.services.session;

import org.yuanrong.exception.YRException;

/** The way to the session of a request. */
public interface SessionService {
  SessionObj loadSession() throws YRException;
}
