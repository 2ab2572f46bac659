package org.yuanrong.jobexecutor;

import static java.nio.charset.StandardCharsets.UTF_8;

import java.io.File;
import java.io.IOException;
import java.io.InputStream;
import java.nio.file.Path;
import java.util.List;

/**
 * A process of a job, and whatever it starts. All of them end with it, and with this JVM, however
 * that ends.
 */
final class Child {
  // Java cannot signal a process group. A shell in the group does, when its pipe from here closes.
  private static final String GUARD =
      "exec 3<&0 </dev/null; trap '' TERM; "
          + "(read _ <&3; kill -TERM 0; sleep 3; kill -KILL 0) >/dev/null 2>&1 & "
          + "trap - TERM; exec \"$@\" 3<&-";
  private static final int TAIL = 2048; // characters of standard error
  private static final long DRAIN_MS = 5000;

  private final String name;
  private final Process process;
  private final StringBuffer errors = new StringBuffer();

  Child(List<String> command, File directory, Path packages) throws IOException {
    ProcessBuilder builder =
        new ProcessBuilder("setsid", "sh", "-c", GUARD, "job")
            .directory(directory)
            .redirectOutput(ProcessBuilder.Redirect.INHERIT);
    builder.command().addAll(command);
    builder.environment().putAll(System.getenv());
    builder.environment().keySet().removeIf(variable -> variable.startsWith("YR_WORKER_"));
    if (packages != null) {
      builder
          .environment()
          .merge("PYTHONPATH", packages.toString(), (others, own) -> own + ":" + others);
    }
    name = command.get(0) + " " + command.get(1);
    process = builder.start();
  }

  /** Waits for its end, and throws unless that is a success. */
  void await() throws IOException, InterruptedException {
    Thread reader = new Thread(this::readErrors, "yr-job-errors");
    reader.setDaemon(true);
    reader.start();
    int status = process.waitFor();
    stop();
    reader.join(DRAIN_MS);
    if (status != 0) {
      throw new IOException(name + " ended with status " + status + ": " + errors);
    }
  }

  /** Sends SIGTERM, and SIGKILL 3 s later. */
  void stop() {
    try {
      process.getOutputStream().close();
    } catch (IOException e) {
      process.destroyForcibly();
    }
  }

  private void readErrors() {
    byte[] piece = new byte[8192];
    try (InputStream in = process.getErrorStream()) {
      for (int n = in.read(piece); n >= 0; n = in.read(piece)) {
        System.err.write(piece, 0, n);
        errors
            .append(new String(piece, 0, n, UTF_8))
            .delete(0, Math.max(0, errors.length() - TAIL));
      }
    } catch (IOException e) {
      errors.append(e);
    }
  }
}
