package org.yuanrong.affinity;

import com.fasterxml.jackson.annotation.JsonIgnore;
import java.util.List;
import lombok.AccessLevel;
import lombok.Data;
import lombok.NoArgsConstructor;

/** A rule for where work runs: a kind, a type and tests that must all hold; or selectors. */
@Data
@NoArgsConstructor(access = AccessLevel.PRIVATE) // for deserialization
public class Affinity {
  private AffinityKind affinityKind;
  private AffinityType affinityType;
  private List<LabelOperator> labelOperators;
  private AffinityScope affinityScope;
  private ResourceAffinity resourceAffinity;
  private InstanceAffinity instanceAffinity;

  public Affinity(AffinityKind kind, AffinityType type, List<LabelOperator> operators) {
    this(kind, type, operators, null);
  }

  public Affinity(
      AffinityKind kind, AffinityType type, List<LabelOperator> operators, AffinityScope scope) {
    affinityKind = kind;
    affinityType = type;
    labelOperators = operators;
    affinityScope = scope;
  }

  public Affinity(ResourceAffinity resourceAffinity) {
    this(resourceAffinity, null);
  }

  public Affinity(InstanceAffinity instanceAffinity) {
    this(null, instanceAffinity);
  }

  public Affinity(ResourceAffinity resourceAffinity, InstanceAffinity instanceAffinity) {
    this.resourceAffinity = resourceAffinity;
    this.instanceAffinity = instanceAffinity;
  }

  /** Returns the kind (10 or 20) plus the type (1 to 4), or 0 if one is not set. */
  @JsonIgnore
  public int getAffinityValue() {
    if (affinityKind == null || affinityType == null) {
      return 0;
    }
    return 10 * (affinityKind.ordinal() + 1) + affinityType.ordinal() + 1;
  }

  /** Returns 1 for a pod, 2 for a node, 0 if the scope is not set. */
  @JsonIgnore
  public int getAffinityScopeValue() {
    return affinityScope == null ? 0 : affinityScope.getScope();
  }
}
