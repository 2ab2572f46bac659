package org.yuanrong.test;

import static org.junit.Assert.assertEquals;
import static org.junit.Assert.assertThrows;
import static org.junit.Assert.assertTrue;

import java.io.IOException;
import java.nio.ByteBuffer;
import java.nio.ByteOrder;
import java.util.Base64;
import org.junit.Test;
import org.yuanrong.jni.Local;
import org.yuanrong.serialization.Decoder;

/** States that yr 0.5.0 saved when both classes had the fields name = "ada" and cents = 7. */
public class StoredByNamesTest {
  private static final String GROWN =
      "lMLZKW9yZy55dWFucm9uZy50ZXN0LlN0b3JlZEJ5TmFtZXNUZXN0JEdyb3dukqNhZGEHxDzBASALAQIBAG9yZy55dWFu"
          + "cm9uZy50ZXN0LlN0b3JlZEJ5TmFtZXNUZXN0JEdyb3fuAbTIh7YOAWFk4QA=";
  private static final String SHRUNK =
      "lMLZKm9yZy55dWFucm9uZy50ZXN0LlN0b3JlZEJ5TmFtZXNUZXN0JFNocnVua5KjYWRhB8Q9wQEgCwECAQBvcmcueXVh"
          + "bnJvbmcudGVzdC5TdG9yZWRCeU5hbWVzVGVzdCRTaHJ1busBtMiHtg4BYWThAA==";

  static class Grown {
    String currency = "EUR";
    String name;
    long added = 3;
    int cents;
  }

  static class Shrunk {
    String name;
  }

  private static Object read(String state, Class<?> type) throws Exception {
    try (Decoder decoder = Decoder.open(Object.class, false)) {
      byte[] body = Base64.getDecoder().decode(state);
      ByteBuffer value = ByteBuffer.allocate(16 + body.length).order(ByteOrder.LITTLE_ENDIAN);
      value.putLong(1).putLong(body.length).put(body); // the head of a serialized MessagePack
      Local.read(value.array(), decoder);
      decoder.elements();
      decoder.read(boolean.class);
      decoder.read(String.class);
      return decoder.readStateByNames(type);
    }
  }

  @Test
  public void addedFieldsGetTheirDefaults() throws Exception {
    Grown read = (Grown) read(GROWN, Grown.class);
    assertEquals(
        "ada 7 EUR 3", read.name + " " + read.cents + " " + read.currency + " " + read.added);
  }

  @Test
  public void aRemovedFieldIsRefused() {
    IOException refusal = assertThrows(IOException.class, () -> read(SHRUNK, Shrunk.class));
    assertTrue(refusal.getMessage(), refusal.getMessage().contains("had other fields"));
  }
}
