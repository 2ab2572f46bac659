package org.yuanrong.serialization;

import com.fasterxml.jackson.core.JsonParseException;
import com.fasterxml.jackson.core.JsonParser;
import com.fasterxml.jackson.core.util.JsonParserDelegate;
import java.io.IOException;

/** Refuses a number that its type cannot hold. The MessagePack parser would cut it silently. */
final class ExactNumbers extends JsonParserDelegate {
  ExactNumbers(JsonParser parser) {
    super(parser);
  }

  @Override
  public byte getByteValue() throws IOException {
    getIntValue();
    return super.getByteValue();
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
