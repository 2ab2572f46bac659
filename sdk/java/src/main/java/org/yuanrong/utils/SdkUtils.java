package org.yuanrong.utils;

import java.util.Map;
import org.yuanrong.exception.YRException;
import org.yuanrong.runtime.Errors;

/** Checks and conversions of what programs pass to the SDK. */
public class SdkUtils {
  private static final String OCTET = "(25[0-5]|2[0-4]\\d|1\\d\\d|[1-9]?\\d|\\*)";
  private static final int URN_PARTS = 7;

  /** Returns whether this is an IPv4 address, in which an octet may be {@code *}. */
  public static boolean checkIP(String address) {
    return address != null && address.matches(OCTET + "(\\." + OCTET + "){3}");
  }

  /** Returns whether this has the seven parts of a function's URN. */
  public static boolean checkURN(String urn) {
    return urn != null && urn.split(":").length == URN_PARTS;
  }

  /**
   * Returns the ID of a function, {@code tenant/name/version}.
   *
   * @throws YRException 1001 if this is no URN
   */
  public static String reformatFunctionUrn(String urn) throws YRException {
    if (!checkURN(urn)) {
      throw Errors.invalid(
          "function urn format is wrong: \""
              + urn
              + "\" is not of the form sn:cn:yrk:TENANT:function:NAME:VERSION");
    }
    String[] parts = urn.split(":");
    return parts[3] + "/" + parts[5] + "/" + parts[6];
  }

  /** Returns the URN of a function's ID; empty if it is none. */
  public static String urnOf(String functionId) {
    String[] parts = String.valueOf(functionId).split("/");
    return parts.length == 3
        ? "sn:cn:yrk:" + parts[0] + ":function:" + parts[1] + ":" + parts[2]
        : "";
  }

  /** Returns the value of a key, or the fallback if it has none or null. */
  public static String defaultIfNotFound(Map<String, String> map, String key, String fallback) {
    String value = map.get(key);
    return value == null ? fallback : value;
  }

  /** Throws an {@link IllegalArgumentException} if the value is negative. */
  public static void validateNonNegative(int value, String name) {
    if (value < 0) {
      throw new IllegalArgumentException(name + " cannot be negative, and is " + value);
    }
  }
}
