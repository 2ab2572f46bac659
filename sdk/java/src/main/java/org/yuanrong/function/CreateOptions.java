package org.yuanrong.function;

import java.util.HashMap;
import java.util.Map;
import lombok.AllArgsConstructor;
import lombok.Data;
import lombok.NoArgsConstructor;
import org.yuanrong.InvokeOptions;

/** The options of a call of a {@link Function}. */
@Data
@NoArgsConstructor
@AllArgsConstructor
public class CreateOptions {
  /** In millicores; 0 selects the registered value. */
  private int cpu;

  /** In MB; 0 selects the registered value. */
  private int memory;

  /** The input to the rules of an alias. */
  private Map<String, String> aliasParams = new HashMap<>();

  public CreateOptions(int memory) {
    this(0, memory);
  }

  public CreateOptions(int cpu, int memory) {
    this(cpu, memory, new HashMap<>());
  }

  public CreateOptions(Map<String, String> aliasParams) {
    this(0, 0, aliasParams);
  }

  public InvokeOptions convertInvokeOptions() {
    return new InvokeOptions().setCpu(cpu).setMemory(memory).setAliasParams(aliasParams);
  }
}
