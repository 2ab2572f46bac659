package org.yuanrong.test;

import java.math.BigDecimal;
import org.yuanrong.ExistenceOpt;
import org.yuanrong.api.YR;
import org.yuanrong.exception.YRException;

/** Writes a key whose value has a field of type Object, and prints that field's class as read. */
public final class TypedKey {
  private TypedKey() {}

  static class Price {
    Object amount;
  }

  public static void main(String[] args) throws YRException {
    YR.init();
    Price price = new Price();
    price.amount = new BigDecimal("0.10");
    try {
      YR.kv().write("typed-price", price, ExistenceOpt.NONE);
      Price read = (Price) YR.kv().read("typed-price", 10, Price.class);
      System.out.println("outcome: " + read.amount.getClass().getSimpleName());
    } catch (YRException e) {
      System.out.println("outcome: refused, " + e.getMessage());
    } finally {
      YR.Finalize();
    }
  }
}
