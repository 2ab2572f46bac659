package org.yuanrong.test;

import static java.nio.charset.StandardCharsets.UTF_8;
import static org.junit.Assert.assertEquals;
import static org.junit.Assert.assertFalse;
import static org.junit.Assert.assertTrue;

import java.io.File;
import java.nio.file.Files;
import java.util.ArrayList;
import java.util.Arrays;
import java.util.zip.ZipEntry;
import java.util.zip.ZipOutputStream;
import org.junit.Rule;
import org.junit.Test;
import org.junit.rules.TemporaryFolder;
import org.yuanrong.api.YR;
import org.yuanrong.jobexecutor.OBSoptions;
import org.yuanrong.jobexecutor.YRJobInfo;
import org.yuanrong.jobexecutor.YRJobParam;
import org.yuanrong.jobexecutor.YRJobStatus;

/** Programs that are submitted with YR.submitJob. */
public class JobsTest extends ClusterTest {
  @Rule public final TemporaryFolder folder = new TemporaryFolder();

  @Test
  public void aJobEndsAsItsProgramDoes() throws Exception {
    String id = YR.submitJob(job("sh", "echo \"$1\" >&2; exit 3"));
    YRJobInfo info = ended(id);
    assertEquals(YRJobStatus.FAILED, info.getStatus());
    assertTrue(info.getErrorMessage(), info.getErrorMessage().endsWith("status 3: two words\n"));
    assertEquals(id, info.getUserJobID());
    assertEquals("nightly", YR.listJobs().get(id).getJobName());
    YR.deleteJob(id);
    assertFalse(YR.listJobs().containsKey(id));
    assertFails(50001, "no job", () -> YR.getJobStatus(id));
  }

  @Test
  public void aJobBringsItsCodeAndPackages() throws Exception {
    File wheel = folder.newFile("cheese-1-py3-none-any.whl");
    String[][] files = {
      {"cheese.py", ""},
      {"cheese-1.dist-info/METADATA", "Metadata-Version: 2.1\nName: cheese\nVersion: 1\n"},
      {"cheese-1.dist-info/WHEEL", "Wheel-Version: 1.0\n"},
      {"cheese-1.dist-info/RECORD", ""}
    };
    try (ZipOutputStream zip = new ZipOutputStream(Files.newOutputStream(wheel.toPath()))) {
      for (String[] file : files) {
        zip.putNextEntry(new ZipEntry(file[0]));
        zip.write(file[1].getBytes(UTF_8));
      }
    }
    YRJobParam job = job("python3", "exit(1)");
    job.setEntryPointObjRef(YR.put("import cheese; open('said', 'w').write(cheese.__file__)"));
    job.setRuntimeEnv("pip3.9", new String[] {wheel.getPath()});
    job.getRuntimeEnv().setTrustedSource("--no-index --disable-pip-version-check");
    YRJobInfo info = ended(YR.submitJob(job));
    assertEquals(info.getErrorMessage(), YRJobStatus.SUCCEEDED, info.getStatus());
    assertFalse(new File(said()).exists());
  }

  @Test
  public void stoppingEndsEvenWhatIgnoresTheSignal() throws Exception {
    String id = YR.submitJob(job("sh", "trap '' TERM; sleep 300 & echo $! >said; wait"));
    String grandchild = said();
    assertEquals(YRJobStatus.RUNNING, YR.getJobStatus(id));
    YR.stopJob(id);
    assertEquals(YRJobStatus.STOPPED, YR.listJobs(id).get(id).getStatus());
    awaitEnd(grandchild);
  }

  @Test
  public void aJobEndsWithItsWorker() throws Exception {
    String id = YR.submitJob(job("sh", "echo $PPID $$ >said; exec sleep 300"));
    String[] pids = said().split(" ");
    signal("KILL", pids[0]);
    assertEquals(YRJobStatus.FAILED, ended(id).getStatus());
    awaitEnd(pids[1]);
  }

  @Test
  public void mistakesAreRefusedAtOnce() throws Exception {
    YRJobParam job = job("sh", "");
    assertFails(50001, "CPU", () -> job.setCpu(299));
    assertFails(50001, "memory", () -> job.setMemory(65537));
    assertFails(50001, "entryPoint", () -> YR.submitJob(new YRJobParam()));
    assertFails(
        50001,
        "localCodePath",
        () -> YR.submitJob(YRJobParam.builder().entryPoint(job.getEntryPoint()).build()));
    assertFails(
        50001,
        "OBS",
        () -> YR.submitJob(YRJobParam.builder().obsOptions(new OBSoptions()).build()));
    assertFails(50001, "no job", () -> YR.deleteJob(""));
    job.setRuntimeEnv("npm", new String[] {"cheese"});
    assertFails(50001, "pip3.9", () -> YR.submitJob(job));
  }

  private YRJobParam job(String program, String code) throws Exception {
    Files.write(folder.newFile("main").toPath(), code.getBytes(UTF_8));
    return YRJobParam.builder()
        .jobName("nightly")
        .localCodePath(folder.getRoot().getPath())
        .entryPoint(new ArrayList<>(Arrays.asList(program, "main", "two words")))
        .build();
  }

  private String said() throws Exception {
    File file = new File(folder.getRoot(), "said");
    eventually("the job writes", () -> file.length() > 0);
    return Files.readAllLines(file.toPath()).get(0);
  }

  private static YRJobInfo ended(String id) throws Exception {
    eventually("the job ends", () -> YR.getJobInfo(id).ifFinalized());
    return YR.getJobInfo(id);
  }
}
