package org.yuanrong.services.model;

import com.google.gson.Gson;
import com.google.gson.JsonObject;

/** A response whose body is a JSON object. */
public class CallResponseJsonObject extends Response {
  @Override
  public JsonObject getBody() {
    Object body = super.getBody();
    return body == null || body instanceof JsonObject
        ? (JsonObject) body
        : new Gson().toJsonTree(body).getAsJsonObject();
  }
}
