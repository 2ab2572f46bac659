package org.yuanrong.services.runtime.action;

import lombok.Getter;
import lombok.Setter;

/** Secrets, for programs that fill a context themselves. yr gives none. */
@Getter
@Setter
public class DelegateDecrypt {
  private String accessKey;
  private String secretKey;
  private String authToken;
  private String securityToken;
  private String environment;
  private String encryptedUserData;
}
