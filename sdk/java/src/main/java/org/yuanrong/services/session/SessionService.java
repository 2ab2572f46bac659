package org.yuanrong.services.session;

import org.yuanrong.exception.YRException;

/** Gives access to the session of a request. */
public interface SessionService {
  SessionObj loadSession() throws YRException;
}
