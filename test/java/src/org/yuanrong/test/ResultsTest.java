package org.yuanrong.test;

import static org.junit.Assert.assertEquals;
import static org.junit.Assert.assertFalse;
import static org.junit.Assert.assertThrows;
import static org.junit.Assert.assertTrue;

import java.util.Arrays;
import java.util.Collections;
import java.util.Iterator;
import java.util.List;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.CompletionException;
import java.util.stream.IntStream;
import java.util.stream.LongStream;
import org.junit.Test;
import org.yuanrong.InvokeOptions;
import org.yuanrong.api.YR;
import org.yuanrong.call.InstanceHandler;
import org.yuanrong.call.Items;
import org.yuanrong.exception.UncheckedYRException;
import org.yuanrong.exception.YRException;
import org.yuanrong.function.PyFunction;
import org.yuanrong.runtime.client.TypedRef;

/** Typed references, futures and generators. */
public class ResultsTest extends ClusterTest {
  static long divide(long a, long b) {
    return a / b;
  }

  static int depth(int left) throws YRException {
    return left == 0 ? 0 : 1 + allCores(left - 1).future().join();
  }

  static TypedRef<Integer> allCores(int left) throws YRException {
    return YR.function(ResultsTest::depth).options(new InvokeOptions().setCpu(60_000)).call(left);
  }

  static Iterator<List<Long>> singletons(int count) {
    return LongStream.range(0, count).mapToObj(Collections::singletonList).iterator();
  }

  static Iterator<Integer> quotients() {
    return IntStream.of(2, 1, 0).map(n -> 6 / n).iterator();
  }

  /** An endless generator. */
  public static class Tickets {
    private int made;

    public Iterator<Integer> all() {
      return IntStream.generate(() -> made++).iterator();
    }

    public int made() {
      return made;
    }
  }

  private static void assertFutureFails(int code, String text, CompletableFuture<?> future) {
    assertFails(
        code,
        text,
        () -> {
          throw assertThrows(CompletionException.class, future::join).getCause();
        });
  }

  @Test
  public void typedReferencesNeedNoCast() throws Exception {
    TypedRef<Long> four = YR.function(ResultsTest::divide).call(8L, 2L);
    List<TypedRef<Long>> both =
        Arrays.asList(four, YR.function(ResultsTest::divide).call(four, 2L));
    long two = both.get(1).get(TIMEOUT);
    assertEquals(2, two);
    assertEquals(Arrays.asList(4L, 2L), YR.get(both, TIMEOUT));
    assertEquals(3, YR.put("abc").as(String.class).get().length());
    assertFails(4005, "expected", YR.put("abc").as(Long.class));
  }

  @Test
  public void futuresGiveValuesAndErrors() throws Exception {
    for (long n = 0; n < 8; n++) {
      TypedRef<Long> ref = YR.function(ResultsTest::divide).call(2 * n, 2L);
      ref.future().cancel(true);
      CompletableFuture<Long> future = ref.future();
      ref.release();
      assertEquals(n, (long) future.join());
    }
    assertFutureFails(2002, "by zero", YR.function(ResultsTest::divide).call(1L, 0L).future());
  }

  @Test
  public void aWorkerThatJoinsAFutureLendsItsCores() throws Exception {
    assertEquals(2, get(allCores(2)));
  }

  @Test
  public void futuresEndWithTheirCallOrSession() throws Exception {
    InstanceHandler tickets = YR.instance(Tickets::new).invoke();
    try (Items<Integer> endless = tickets.function(Tickets::all).items(Integer.class)) {
      assertTrue(endless.hasNext());
      CompletableFuture<Integer> behind = tickets.function(Tickets::made).call().future();
      TypedRef<Long> dependent =
          YR.function(ResultsTest::divide).call(1L, tickets.function(Tickets::made).call());
      CompletableFuture<Long> canceled = dependent.future();
      YR.cancel(dependent);
      assertFutureFails(3003, "cancel", canceled);
      assertFalse(behind.isDone());
      leave();
      assertThrows(CompletionException.class, behind::join);
    }
  }

  @Test
  public void aGeneratorGivesItsItemsAndThenItsError() throws Exception {
    long next = 0;
    for (List<?> item : YR.function(ResultsTest::singletons).items(List.class, 300)) {
      assertEquals(Collections.singletonList(next++), item);
    }
    assertEquals(300, next);

    Items<Integer> items = YR.function(ResultsTest::quotients).items(Integer.class);
    assertEquals(Arrays.asList(3, 6), Arrays.asList(items.next(), items.next()));
    YRException error = assertThrows(UncheckedYRException.class, items::next).getCause();
    assertEquals(ArithmeticException.class, error.getCause().getClass());
    assertFalse(items.hasNext());
  }

  @Test
  public void aGeneratorKeepsToItsWindowAndStopsWhenClosed() throws Exception {
    InstanceHandler tickets = YR.instance(Tickets::new).invoke();
    try (Items<Integer> items = tickets.function(Tickets::all).items(2, Integer.class)) {
      for (int i = 0; i < 10; i++) {
        assertEquals(i, (int) items.next());
      }
    }
    int made = tickets.function(Tickets::made).call().get(TIMEOUT);
    assertTrue(made + " were made", made <= 12);
    tickets.terminate();
  }

  @Test
  public void aGeneratorOfPythonIsConsumed() throws Exception {
    Items<String> words =
        YR.function(PyFunction.of("itertools", "repeat", String.class)).items(String.class, "a", 3);
    assertEquals("aaa", String.join("", words));
  }
}
