package org.yuanrong.datasystem.object;

import java.nio.ByteBuffer;
import java.util.ArrayList;
import java.util.Arrays;
import java.util.Collections;
import java.util.List;
import org.yuanrong.datasystem.ConnectOptions;
import org.yuanrong.jni.DataSystem;
import org.yuanrong.jni.NativeObject;
import org.yuanrong.jni.Views;

/**
 * Objects: the same keys as those of {@code KVClient}, under the same rules, with seals, references
 * and nesting.
 */
public class ObjectClient implements AutoCloseable {
  private final NativeObject client;

  /** Connects to {@code DATASYSTEM_HOST} and {@code DATASYSTEM_PORT}. */
  public ObjectClient() {
    this(new ConnectOptions());
  }

  /** Connects. */
  public ObjectClient(ConnectOptions options) {
    client = DataSystem.connect(DataSystem.OBJECT, options, false);
  }

  /** Returns memory for an object, which is published without a copy from 1 MiB on. */
  public Buffer create(String objectKey, int size, CreateParam param) {
    return Views.retryAfterGc(
        () ->
            new BufferImpl(
                DataSystem.create(client, objectKey, Math.max(size, 0), consistency(param))));
  }

  public void put(String objectKey, ByteBuffer value, CreateParam param) {
    put(objectKey, value, param, Collections.emptyList());
  }

  /**
   * Publishes the bytes from 0 to the limit. The nested objects live at least as long as this one.
   */
  public void put(String objectKey, ByteBuffer value, CreateParam param, List<String> nestedKeys) {
    String[] nested = DataSystem.array(nestedKeys);
    Views.retryAfterGc(
        () -> {
          DataSystem.put(
              client, objectKey, Views.source(value), value.limit(), consistency(param), nested);
          return null;
        });
  }

  /**
   * Returns objects in the order of the keys, with null for an object that is still missing after
   * {@code timeoutMs}.
   */
  public List<Buffer> get(List<String> objectKeys, int timeoutMs) {
    List<Buffer> buffers = new ArrayList<>();
    for (long number : DataSystem.getBuffers(client, DataSystem.array(objectKeys), timeoutMs)) {
      buffers.add(number == 0 ? null : new BufferImpl(number));
    }
    return buffers;
  }

  /**
   * Keeps objects, which need not exist yet, until as many decreases or the end of this client.
   * Returns the keys that failed.
   */
  public List<String> gIncreaseRef(List<String> objectKeys) {
    return refer(objectKeys, true);
  }

  /**
   * Releases references; an object that loses its last one is deleted. Returns the keys that
   * failed.
   */
  public List<String> gDecreaseRef(List<String> objectKeys) {
    return refer(objectKeys, false);
  }

  /** Returns how many clients refer to an object; -1 if that is unknown. */
  public int queryGlobalRefNum(String objectKey) {
    return DataSystem.references(client, objectKey);
  }

  public void updateToken(byte[] token) {
    DataSystem.updateToken(DataSystem.OBJECT, client, token);
  }

  public void updateAkSk(String accessKey, byte[] secretKey) {
    DataSystem.updateAkSk(DataSystem.OBJECT, client, accessKey, secretKey);
  }

  /** Releases this client's references. Garbage collection of the client does the same. */
  @Override
  public void close() {
    client.release(() -> DataSystem.shutDown(DataSystem.OBJECT, client));
  }

  private List<String> refer(List<String> keys, boolean increase) {
    return new ArrayList<>(
        Arrays.asList(DataSystem.refer(client, DataSystem.array(keys), increase)));
  }

  private static int consistency(CreateParam param) {
    return DataSystem.given(param, "CreateParam").getConsistencyType().ordinal();
  }
}
