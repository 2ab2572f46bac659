package org.yuanrong.serialization;

import java.io.ByteArrayInputStream;
import java.io.ByteArrayOutputStream;
import java.io.DataInputStream;
import java.io.DataOutputStream;
import java.io.IOException;
import java.util.Base64;
import java.util.zip.DeflaterOutputStream;
import java.util.zip.InflaterInputStream;

/** A throwable with its fields, as one word that fits into an error's text. Not for programs. */
public final class SerializedThrowable {
  private static final int MAX_BYTES = 256 << 10;

  private SerializedThrowable() {}

  /** Returns the word, or throws with the reason why there is none. */
  public static String write(Throwable thrown) throws IOException {
    ByteArrayOutputStream word = new ByteArrayOutputStream();
    try (DataOutputStream out =
        new DataOutputStream(new DeflaterOutputStream(Base64.getEncoder().wrap(word)))) {
      byte[] graph = Graph.write(thrown, true).bytes;
      if (graph.length > MAX_BYTES) {
        throw new IOException("it has more than 256 KiB");
      }
      out.writeInt(graph.length);
      out.write(graph);
    } catch (Refusal e) {
      throw new IOException(e.getMessage(), e);
    }
    return word.toString("US-ASCII");
  }

  /** Returns the throwable, or null if this program cannot make it. */
  public static Throwable read(String word) {
    try (DataInputStream in =
        new DataInputStream(
            new InflaterInputStream(new ByteArrayInputStream(Base64.getDecoder().decode(word))))) {
      byte[] graph = new byte[Math.min(in.readInt(), MAX_BYTES)];
      in.readFully(graph);
      return (Throwable) Graph.read(graph, 0, null, true, false);
    } catch (IOException | RuntimeException e) {
      return null;
    }
  }
}
