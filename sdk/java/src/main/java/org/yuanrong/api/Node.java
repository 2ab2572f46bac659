package org.yuanrong.api;

import com.google.gson.annotations.SerializedName;
import java.util.List;
import java.util.Map;
import lombok.AllArgsConstructor;
import lombok.Data;
import lombok.NoArgsConstructor;

/** A node of the cluster. */
@Data
@NoArgsConstructor
@AllArgsConstructor
public class Node {
  private String id;
  private boolean alive;

  /** Its capacity: {@code CPU} in millicores, {@code Memory} in MiB, and custom resources. */
  @SerializedName(value = "resources", alternate = "capacity")
  private Map<String, Float> resources;

  private Map<String, List<String>> labels;
}
