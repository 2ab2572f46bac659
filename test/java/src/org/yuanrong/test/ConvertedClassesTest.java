package org.yuanrong.test;

import static org.junit.Assert.assertEquals;
import static org.junit.Assert.assertThrows;
import static org.junit.Assert.assertTrue;

import com.fasterxml.jackson.annotation.JsonIgnore;
import com.fasterxml.jackson.databind.ObjectMapper;
import java.io.IOException;
import java.math.BigDecimal;
import java.time.LocalDate;
import java.time.Period;
import java.util.Arrays;
import java.util.Collections;
import java.util.HashMap;
import java.util.List;
import java.util.Set;
import java.util.TreeSet;
import org.junit.Test;
import org.yuanrong.api.YR;
import org.yuanrong.call.InstanceHandler;
import org.yuanrong.exception.YRException;
import org.yuanrong.serialization.Serializer;

/** Without an edition, values keep their classes except where a released program would notice. */
public class ConvertedClassesTest extends ClusterTest {
  static class Shelf<T> {
    T same(T value) {
      return value;
    }

    String label() {
      return "any";
    }
  }

  static class PriceShelf extends Shelf<BigDecimal> {
    @Override
    String label() {
      return "prices";
    }
  }

  static class Login {
    String user = "";
    @JsonIgnore String password = "";
  }

  static class Ledger {
    BigDecimal balance;
    Object note;

    String reload(Object note) throws YRException {
      balance = new BigDecimal("0.10");
      this.note = note;
      YR.saveState();
      balance = null;
      YR.loadState();
      return "";
    }

    String show() {
      return balance + " " + note;
    }
  }

  static class Parcel {
    int grams;
    Parcel inner;
  }

  static long first(List<Long> numbers) {
    numbers.add(0L);
    return numbers.get(0);
  }

  @Test
  public void whatReleasedProgramsRelyOnStays() throws Exception {
    assertEquals(5, get(YR.function(ValuesTest::echo).invoke(5L)));
    assertEquals(
        Arrays.asList(1, "p", 1),
        get(YR.function(ValuesTest::echo).invoke(new ValuesTest.Point())));
    assertEquals(
        Collections.nCopies(20_000, 0), get(YR.function(ValuesTest::echo).invoke(new int[20_000])));
    for (List<?> list :
        Arrays.<List<?>>asList(
            Arrays.asList(4),
            Arrays.asList(4L),
            Collections.unmodifiableList(Collections.singletonList(4L)))) {
      assertEquals(4L, get(YR.function(ConvertedClassesTest::first).invoke(list)));
    }
    Login login = new Login();
    login.user = "ada";
    login.password = "secret";
    Set<Long> ids = Collections.singleton(3L);
    assertEquals(
        "ada true",
        get(YR.function((Login l) -> l.user + l.password + " " + ids.contains(3L)).invoke(login)));
  }

  @Test
  public void wrongValuesAreCorrected() throws Exception {
    Set<Long> keys = new HashMap<>(Collections.singletonMap(3L, "")).keySet();
    assertEquals(true, get(YR.function((Long key) -> keys.contains(key)).invoke(3L)));
    assertEquals(keys, get(YR.put(keys)));
    BigDecimal price = new BigDecimal("2.50");
    assertEquals(price, get(YR.function(new PriceShelf()::same).invoke(price)));
    assertEquals(Period.ofDays(2), get(YR.function(ValuesTest::echo).invoke(Period.ofDays(2))));
    for (Shelf<?> shelf : Arrays.asList(new Shelf<>(), new PriceShelf())) {
      assertEquals(shelf.label(), get(YR.function(shelf::label).invoke()));
    }
    assertFails(
        4005, "comparator would be lost", YR.put(new TreeSet<String>((a, b) -> b.compareTo(a))));
  }

  @Test
  public void stateLoadsAsItWasSaved() throws Exception {
    InstanceHandler ledger = YR.instance(Ledger::new).invoke();
    for (Object note : Arrays.asList("also a bean", LocalDate.of(2020, 1, 2))) {
      get(ledger.function(Ledger::reload).invoke(note));
      assertEquals("0.10 " + note, get(ledger.function(Ledger::show).invoke()));
    }
  }

  @Test
  public void aBeanIsReadFromAMapWithItsNames() throws Exception {
    Parcel parcel = parcel("{'inner': {'Grams': 2, 'Inner': [3, null]}, 'grams': 1}");
    assertEquals(
        Arrays.asList(1, 2, 3),
        Arrays.asList(parcel.grams, parcel.inner.grams, parcel.inner.inner.grams));
    String[][] mistakes = {
      {"{'grams': 1}", "lacks the fields [inner]"},
      {"{'kilos': 1, 'inner': null}", "the key 'kilos'"},
      {"{'grams': null, 'inner': null}", "cannot be null"},
      {"{'grams': 1.5, 'inner': null}", "does not fit"}
    };
    for (String[] mistake : mistakes) {
      String message = assertThrows(IOException.class, () -> parcel(mistake[0])).getMessage();
      assertTrue(message, message.contains(mistake[1]));
    }
  }

  private static Parcel parcel(String json) throws IOException {
    Object map = new ObjectMapper().readValue(json.replace('\'', '"'), Object.class);
    return (Parcel) Serializer.deserialize(Serializer.serialize(map), Parcel.class);
  }
}
