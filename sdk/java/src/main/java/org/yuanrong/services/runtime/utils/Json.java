package org.yuanrong.services.runtime.utils;

import com.google.gson.Gson;
import com.google.gson.GsonBuilder;
import com.google.gson.JsonParseException;
import com.google.gson.stream.JsonReader;
import java.io.IOException;

/** JSON as handlers have it: nulls are kept, HTML is not escaped, and integers stay integers. */
public final class Json {
  public static final Gson GSON =
      new GsonBuilder()
          .serializeNulls()
          .disableHtmlEscaping()
          .setObjectToNumberStrategy(Json::number)
          .create();

  private Json() {}

  /** Returns the contents of a JSON string, and any other text unchanged. */
  public static String unquoted(String text) {
    try {
      return text.trim().startsWith("\"") ? GSON.fromJson(text, String.class) : text;
    } catch (JsonParseException e) {
      return text;
    }
  }

  private static Number number(JsonReader in) throws IOException {
    String text = in.nextString();
    try {
      long number = Long.parseLong(text);
      if (number == (int) number) {
        return (int) number;
      }
      return number;
    } catch (NumberFormatException e) {
      return Double.valueOf(text);
    }
  }
}
