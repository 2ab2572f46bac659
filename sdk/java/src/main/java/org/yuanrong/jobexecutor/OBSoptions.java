package org.yuanrong.jobexecutor;

import com.google.gson.annotations.SerializedName;
import java.util.Collections;
import java.util.HashMap;
import java.util.Map;
import lombok.Getter;
import lombok.Setter;
import org.yuanrong.exception.YRException;
import org.yuanrong.services.runtime.utils.Json;

/** The location of code in an object store. yr refuses a job that has these options. */
@Getter
@Setter
public class OBSoptions {
  @SerializedName("hostName")
  private String endPoint = "";

  @SerializedName("bucketId")
  private String bucketID = "";

  @SerializedName("objectId")
  private String objectID = "";

  private String securityToken = "";

  @SerializedName("temporaryAccessKey")
  private String ak = "";

  @SerializedName("temporarySecretKey")
  private String sk = "";

  /** Returns the options as JSON under the key {@code DELEGATE_DOWNLOAD}. */
  public Map<String, String> toMap() throws YRException {
    return new HashMap<>(Collections.singletonMap("DELEGATE_DOWNLOAD", Json.GSON.toJson(this)));
  }
}
