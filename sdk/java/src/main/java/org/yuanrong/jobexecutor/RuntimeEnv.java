package org.yuanrong.jobexecutor;

import java.util.Objects;
import lombok.Data;
import lombok.NoArgsConstructor;
import org.yuanrong.exception.YRException;

/** Python packages that a job needs. They are installed into a folder of the job's own. */
@Data
@NoArgsConstructor
public class RuntimeEnv {
  private static final String PIP = "pip3.9";

  /** Must be {@code pip3.9}. If the job's program is a Python interpreter, its pip is used. */
  private String packageManager = "";

  private String[] packages = {};
  private boolean shouldPipCheck;

  /** Further arguments of pip, such as {@code -i URL}. */
  private String trustedSource = "";

  public RuntimeEnv(RuntimeEnv other) {
    packageManager = other.packageManager;
    packages = other.getPackages();
    shouldPipCheck = other.shouldPipCheck;
    trustedSource = other.trustedSource;
  }

  public String[] getPackages() {
    return packages.clone();
  }

  public void setPackages(String... packages) {
    this.packages = packages == null ? new String[0] : packages.clone();
  }

  /**
   * Returns the same as a command line; empty without packages. Throws 50001 for another package
   * manager.
   */
  public String toCommand() throws YRException {

    YRJobParam.require(
        packages.length == 0 || PIP.equals(packageManager),
        "Only " + PIP + " is supported currently. The package manager is " + packageManager);
    if (packages.length == 0) {
      return "";
    }
    return PIP
        + " install "
        + String.join(" ", packages)
        + " "
        + Objects.toString(trustedSource, "")
        + (shouldPipCheck ? " && " + PIP + " check" : "");
  }
}
