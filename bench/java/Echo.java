import java.io.IOException;
import java.net.StandardProtocolFamily;
import java.net.UnixDomainSocketAddress;
import java.nio.ByteBuffer;
import java.nio.channels.ServerSocketChannel;
import java.nio.channels.SocketChannel;
import java.nio.file.Files;
import java.nio.file.Path;

/** The floor: 64 bytes to another JVM and back, over a Unix socket. */
public final class Echo {
  private static final ByteBuffer MESSAGE = ByteBuffer.allocateDirect(64);

  /** Returns the microseconds of a round trip that passes so many processes on its way. */
  static double measure(int relays) throws Exception {
    try (SocketChannel peer = start(relays)) {
      return Timing.median(1, () -> roundTrip(peer));
    }
  }

  public static void main(String[] args) throws IOException {
    int relays = Integer.parseInt(args[1]);
    try (SocketChannel next = relays > 0 ? start(relays - 1) : null;
        SocketChannel caller = SocketChannel.open(UnixDomainSocketAddress.of(args[0]))) {
      while (caller.read(MESSAGE.clear()) > 0) {
        if (next != null) {
          roundTrip(next);
        }
        caller.write(MESSAGE.clear());
      }
    }
  }

  private static void roundTrip(SocketChannel peer) throws IOException {
    peer.write(MESSAGE.clear());
    peer.read(MESSAGE.clear());
  }

  private static SocketChannel start(int relays) throws IOException {
    try (ServerSocketChannel server =
        ServerSocketChannel.open(StandardProtocolFamily.UNIX).bind(null)) {
      Path path = ((UnixDomainSocketAddress) server.getLocalAddress()).getPath();
      new ProcessBuilder(
              "java",
              "-cp",
              System.getProperty("java.class.path"),
              "Echo",
              path.toString(),
              "" + relays)
          .inheritIO()
          .start();
      SocketChannel peer = server.accept();
      Files.delete(path);
      return peer;
    }
  }
}
