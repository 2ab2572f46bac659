package org.yuanrong.serialization;

import org.yuanrong.runtime.client.ObjectRef;

/** Reads a reference, which from then on keeps its object alive. */
public class ObjectRefDeserializer extends ExtensionDeserializer<ObjectRef> {
  public ObjectRefDeserializer() {
    super(ObjectRef.class);
  }
}
