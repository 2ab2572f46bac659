package org.yuanrong.serialization;

import com.fasterxml.jackson.core.JsonGenerator;
import com.fasterxml.jackson.databind.JsonSerializer;
import com.fasterxml.jackson.databind.SerializerProvider;
import java.io.IOException;
import java.nio.charset.StandardCharsets;
import org.msgpack.jackson.dataformat.MessagePackExtensionType;
import org.msgpack.jackson.dataformat.MessagePackGenerator;
import org.yuanrong.runtime.client.ObjectRef;

/** Writes a reference, and notes it so that its object lives as long as the value around it. */
public class ObjectRefSerializer extends JsonSerializer<ObjectRef> {
  @Override
  public void serialize(ObjectRef ref, JsonGenerator out, SerializerProvider provider)
      throws IOException {
    Encoder encoder = (Encoder) provider.getAttribute(Encoder.class);
    if (encoder != null) {
      encoder.contain(ref);
    } else {
      Serializer.CONTAINED_OBJECT_IDS.get().add(ref.getObjId());
    }
    byte[] id = ref.getObjId().getBytes(StandardCharsets.UTF_8);
    ((MessagePackGenerator) out)
        .writeExtensionType(new MessagePackExtensionType(Serializer.REFERENCE, id));
  }
}
