package org.yuanrong.jobexecutor;

import static java.nio.charset.StandardCharsets.UTF_8;

import java.io.File;
import java.io.IOException;
import java.nio.ByteBuffer;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Instant;
import java.util.ArrayList;
import java.util.Arrays;
import java.util.Collections;
import java.util.List;
import java.util.Objects;
import java.util.concurrent.CompletableFuture;
import org.yuanrong.api.YR;
import org.yuanrong.exception.YRException;

/** The instance that runs one job. What the job prints is its log. */
public final class JobExecutor {
  private final YRJobParam job;
  private final CompletableFuture<YRJobInfo> ended = new CompletableFuture<>();
  private final YRJobInfo running = new YRJobInfo();
  private Path scratch; // of the job's thread: its packages and its code file, if it has either

  // Guarded by this.
  private Child child;
  private boolean stopped;

  /** Starts the job and returns. */
  public JobExecutor(YRJobParam job) throws YRException {
    this.job = job;
    running.setJobName(job.getJobName());
    running.setUserJobID(System.getenv("INSTANCE_ID"));
    running.setRuntimeEnv(job.getRuntimeEnv());
    running.setJobStartTime(Instant.now().toString());
    running.setStatus(YRJobStatus.RUNNING);
    List<String> command = job.getLocalEntryPoint();
    Thread thread = new Thread(() -> live(command), "yr-job");
    thread.setDaemon(true);
    thread.start();
  }

  /** Returns the job's state, and with {@code isWithStatic} also its name and packages. */
  public YRJobInfo getJobInfo(boolean isWithStatic) {
    YRJobInfo info = new YRJobInfo(ended.getNow(running));
    if (!isWithStatic) {
      info.setJobName(null);
      info.setRuntimeEnv(null);
    }
    return info;
  }

  /** Returns when the job has ended. */
  public void stop() {
    synchronized (this) {
      stopped = true;
      if (child != null) {
        child.stop();
      }
    }
    ended.join();
  }

  public void yrShutdown(int graceSeconds) {
    stop();
  }

  private void live(List<String> command) {
    YRJobInfo outcome;
    try {
      install(command.get(0), job.getRuntimeEnv());
      if (job.getEntryPointObjRef() != null) {
        command.set(1, writeCode(Objects.toString(job.getEntryPointFileName(), command.get(1))));
      }
      run(command);
      outcome = running.ended(YRJobStatus.SUCCEEDED, "");
    } catch (IOException | InterruptedException | YRException | RuntimeException e) {
      outcome = running.ended(YRJobStatus.FAILED, e.getMessage());
    }
    if (scratch != null) {
      delete(scratch.toFile());
    }
    synchronized (this) {
      ended.complete(stopped ? running.ended(YRJobStatus.STOPPED, "") : outcome);
    }
  }

  private void install(String program, RuntimeEnv env) throws IOException, InterruptedException {
    if (env == null || env.getPackages().length == 0) {
      return;
    }
    List<String> pip =
        new File(program).getName().startsWith("python")
            ? Arrays.asList(program, "-m", "pip")
            : Arrays.asList(env.getPackageManager());
    List<String> install =
        with(with(pip, "install", "--target", scratch().toString()), env.getPackages());
    String source = Objects.toString(env.getTrustedSource(), "").trim();
    run(source.isEmpty() ? install : with(install, source.split("\\s+")));
    if (env.isShouldPipCheck()) {
      run(with(pip, "check"));
    }
  }

  private String writeCode(String name) throws IOException, YRException {
    Object code = YR.get(job.getEntryPointObjRef());
    byte[] bytes;
    if (code instanceof ByteBuffer) {
      bytes = new byte[((ByteBuffer) code).remaining()];
      ((ByteBuffer) code).get(bytes);
    } else {
      bytes = code instanceof String ? ((String) code).getBytes(UTF_8) : (byte[]) code;
    }
    return Files.write(scratch().resolve(new File(name).getName()), bytes).toString();
  }

  private void run(List<String> command) throws IOException, InterruptedException {
    Child started;
    synchronized (this) {
      if (stopped) {
        return;
      }
      started = new Child(command, new File(job.getLocalCodePath()), scratch);
      child = started;
    }
    started.await();
  }

  private Path scratch() throws IOException {
    if (scratch == null) {
      scratch = Files.createTempDirectory("yr-job");
    }
    return scratch;
  }

  private static List<String> with(List<String> words, String... more) {
    List<String> all = new ArrayList<>(words);
    Collections.addAll(all, more);
    return all;
  }

  private static void delete(File file) {
    File[] inside = Files.isSymbolicLink(file.toPath()) ? null : file.listFiles();
    if (inside != null) {
      Arrays.stream(inside).forEach(JobExecutor::delete);
    }
    if (!file.delete()) {
      System.err.println("cannot remove " + file);
    }
  }
}
