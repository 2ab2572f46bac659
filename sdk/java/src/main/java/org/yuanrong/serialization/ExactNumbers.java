package org.yuanrong.serialization;

import com.fasterxml.jackson.core.JsonParseException;
import com.fasterxml.jackson.core.JsonParser;
import com.fasterxml.jackson.core.util.JsonParserDelegate;
import com.fasterxml.jackson.databind.JsonMappingException;
import java.io.IOException;

/** Refuses a number that its type cannot hold. The MessagePack parser would cut it silently. */
final class ExactNumbers extends JsonParserDelegate {
  private final boolean wrapsBytes; // Jackson reads 128 to 255 as negative bytes

  ExactNumbers(JsonParser parser, boolean wrapsBytes) {
    super(parser);
    this.wrapsBytes = wrapsBytes;
  }

  @Override
  public byte getByteValue() throws IOException {
    int n = getIntValue();
    byte narrow = super.getByteValue();
    if (narrow != n && !wrapsBytes) {
      throw JsonMappingException.from(this, n + " does not fit into a byte");
    }
    return narrow;
  }

  @Override
  public short getShortValue() throws IOException {
    getIntValue();
    return super.getShortValue();
  }

  @Override
  public int getIntValue() throws IOException {
    long n = getLongValue();
    require(n == (int) n);
    return (int) n;
  }

  @Override
  public long getLongValue() throws IOException {
    long n = super.getLongValue();
    require(n == getDoubleValue());
    return n;
  }

  @Override
  public float getFloatValue() throws IOException {
    double wide = getDoubleValue(); // first, or the JSON parser would derive it from the float
    float n = super.getFloatValue();
    require(!Float.isInfinite(n) || Double.isInfinite(wide));
    return n;
  }

  @Override
  public int getValueAsInt() throws IOException {
    return currentToken().isNumeric() ? getIntValue() : super.getValueAsInt();
  }

  @Override
  public long getValueAsLong() throws IOException {
    return currentToken().isNumeric() ? getLongValue() : super.getValueAsLong();
  }

  private void require(boolean exact) throws IOException {
    if (!exact) {
      throw new JsonParseException(this, getNumberValue() + " does not fit");
    }
  }
}
