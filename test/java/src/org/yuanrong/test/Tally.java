package org.yuanrong.test;

import java.io.File;
import java.io.IOException;
import java.util.UUID;
import org.yuanrong.ExistenceOpt;
import org.yuanrong.api.YR;
import org.yuanrong.exception.YRException;

/** The instance of most tests. Its shutdown hook writes a key. */
public class Tally {
  private String birth = UUID.randomUUID().toString();
  private int total;
  private transient int recoveries;

  public int add(int amount) {
    total += amount;
    return total;
  }

  public String birth() {
    return birth;
  }

  public int recoveries() {
    return recoveries;
  }

  public void save() throws YRException {
    YR.saveState();
  }

  public void load() throws YRException {
    YR.loadState();
  }

  public void yrRecover() {
    recoveries++;
  }

  public void yrShutdown(int graceSec) throws Exception {
    YR.kv().write(birth, graceSec, ExistenceOpt.NONE);
  }

  public static int twice(int n) {
    return 2 * n;
  }

  public static int nested(int n) throws YRException {
    return (int) YR.get(YR.function(Tally::twice).invoke(n));
  }

  public static String kind(int value) {
    return "int";
  }

  public static String kind(double value) {
    return "double";
  }

  public static String kind(String value) {
    return "String";
  }

  public static int outOfBounds() {
    throw new IndexOutOfBoundsException("seven");
  }

  public static String variable(String name) {
    return System.getenv(name);
  }

  public static long pid() throws IOException {
    return Long.parseLong(new File("/proc/self").getCanonicalFile().getName());
  }

  /** Returns when the file exists. */
  public static boolean gate(String file) throws InterruptedException {
    while (!new File(file).exists()) {
      Thread.sleep(10);
    }
    return true;
  }

  /** A driver that prints the pid of its instance, and waits. */
  public static void main(String[] args) throws Exception {
    YR.init();
    System.out.println(YR.get(YR.instance(Tally::new).invoke().function(Tally::pid).invoke()));
    System.in.read();
  }
}
