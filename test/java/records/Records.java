import java.math.BigDecimal;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.Set;
import org.yuanrong.api.YR;
import org.yuanrong.exception.YRException;
import org.yuanrong.function.YRFunc1;
import org.yuanrong.serialization.Serializer;

/**
 * The values that need Java 17. It prints one line for each, which test_java_records.py compares.
 */
public class Records {
  sealed interface Payment permits Card, Cash {}

  record Card(BigDecimal amount, List<Long> digits, Optional<Payment> rest) implements Payment {
    Card {
      digits = List.copyOf(digits);
    }
  }

  record Cash(int cents, String currency) implements Payment {
    @Override
    public int cents() {
      return cents / 100;
    }
  }

  record Percent(int value) {
    Percent {
      value *= 100;
    }
  }

  static <T> T same(T value) {
    return value;
  }

  public static void main(String[] args) throws Exception {
    YR.init();
    Payment card = new Card(new BigDecimal("1.50"), List.of(4L), Optional.of(new Cash(250, "EUR")));
    for (Object value : List.of(card, Map.of(card, Set.of(1L)), new Percent(2))) {
      try {
        Object back = YR.get(YR.function((YRFunc1<Object, Object>) Records::same).invoke(value));
        System.out.println(value.equals(back) + " " + (value.getClass() == back.getClass()));
      } catch (YRException e) {
        System.out.println("refused " + e.getMessage().contains("changes its component value"));
      }
    }
    System.out.println(
        Serializer.deserialize(
            Serializer.serialize(Map.of("currency", "NOK", "cents", 3)), Cash.class));
    YR.Finalize();
  }
}
