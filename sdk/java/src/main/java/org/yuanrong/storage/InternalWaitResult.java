package org.yuanrong.storage;

import java.util.List;
import java.util.Map;
import lombok.AllArgsConstructor;
import lombok.Data;
import org.yuanrong.errorcode.ErrorInfo;

/** The IDs given to {@code Runtime.wait}, split into ready and unready. */
@Data
@AllArgsConstructor
public class InternalWaitResult {
  private List<String> readyIds;
  private List<String> unreadyIds;
  private Map<String, ErrorInfo> exceptionIds;
}
