package org.yuanrong;

import lombok.AllArgsConstructor;
import lombok.Data;
import lombok.NoArgsConstructor;
import org.yuanrong.exception.YRException;
import org.yuanrong.runtime.Session;

/**
 * Instances that are created together or not at all. Those with this {@code groupName} in their
 * options wait for {@link #invoke}.
 */
@Data
@NoArgsConstructor
@AllArgsConstructor
public class Group {
  private String groupName;
  private GroupOptions groupOpts = new GroupOptions();

  /**
   * Starts creating the members, unless that has begun.
   *
   * @throws YRException 1001 if there are none
   */
  public void invoke() throws YRException {
    Session.current().instances().startGroup(groupName, groupOpts);
  }

  /**
   * Waits until all members run.
   *
   * @throws YRException the error of a member that cannot start; 2002 after the group's timeout
   */
  public void Wait() throws YRException {
    Session.current().instances().awaitGroup(groupName);
  }

  /** Ends all members. The name may then be used again. */
  public void terminate() throws YRException {
    Session.current().instances().endGroup(groupName);
  }

  /**
   * @deprecated use {@link #invoke}
   */
  @Deprecated
  public void Invoke() throws YRException {
    invoke();
  }

  /**
   * @deprecated use {@link #terminate}
   */
  @Deprecated
  public void Terminate() throws YRException {
    terminate();
  }
}
