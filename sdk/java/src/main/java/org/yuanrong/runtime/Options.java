package org.yuanrong.runtime;

import java.util.ArrayList;
import java.util.Comparator;
import java.util.List;
import java.util.Locale;
import org.yuanrong.InvokeOptions;
import org.yuanrong.affinity.Affinity;
import org.yuanrong.affinity.AffinityKind;
import org.yuanrong.affinity.AffinityScope;
import org.yuanrong.affinity.AffinityType;
import org.yuanrong.affinity.InstanceAffinity;
import org.yuanrong.affinity.LabelExpression;
import org.yuanrong.affinity.LabelOperator;
import org.yuanrong.affinity.ResourceAffinity;
import org.yuanrong.affinity.Selector;
import org.yuanrong.affinity.SubCondition;
import org.yuanrong.exception.YRException;

/** Converts {@link InvokeOptions} to the core's settings. The core validates them. */
final class Options {
  private final Settings settings = new Settings();

  private Options() {}

  static Settings of(InvokeOptions o) throws YRException {
    Options options = new Options();
    options
        .settings
        .add("cpu", o.getCpu())
        .add("memory", o.getMemory())
        .addAll("resource.", o.getCustomResources())
        .addAll("env.", o.getEnvVars())
        .addAll("extension.", o.getCreateOptions())
        .addAll("extension.", o.getCustomExtensions())
        .addAll("pod_label.", o.getPodLabels())
        .addEach("label", o.getLabels())
        .add("priority", Math.max(o.getPriority(), o.getInstancePriority()))
        .add("preemptible", o.isPreemptedAllowed())
        .add("schedule_timeout_ms", o.getScheduleTimeoutMs())
        .add("retry_times", o.getRetryTimes())
        .add("recover_retry_times", Math.max(0, o.getRecoverRetryTimes()))
        .add("preferred_in_order", o.isPreferredPriority())
        .add("required_in_order", o.isRequiredPriority())
        .add("preferred_or_fail", o.isPreferredAntiOtherLabels());
    if (o.getScheduleAffinities() != null) {
      for (Affinity affinity : o.getScheduleAffinities()) {
        options.add(affinity);
      }
    }
    return options.settings;
  }

  private void add(Affinity affinity) throws YRException {
    ResourceAffinity r = affinity.getResourceAffinity();
    InstanceAffinity i = affinity.getInstanceAffinity();
    if (affinity.getAffinityValue() != 0 && affinity.getLabelOperators() != null) {
      rule(affinity.getAffinityKind(), affinity.getAffinityType(), affinity.getAffinityScope());
      for (LabelOperator operator : affinity.getLabelOperators()) {
        test(operator.getKey(), operator);
      }
    } else if (r == null && i == null) {
      throw Errors.invalid(
          "invalid affinity: it needs a kind, a type and operators, or a selector");
    }
    if (r != null) {
      selectors(
          AffinityKind.RESOURCE,
          null,
          r.getPreferredAffinity(),
          r.getPreferredAntiAffinity(),
          r.getRequiredAffinity(),
          r.getRequiredAntiAffinity());
    }
    if (i != null) {
      selectors(
          AffinityKind.INSTANCE,
          i.getScope(),
          i.getPreferredAffinity(),
          i.getPreferredAntiAffinity(),
          i.getRequiredAffinity(),
          i.getRequiredAntiAffinity());
    }
  }

  /** Adds a rule for each alternative of the selectors, which come in the order of the types. */
  private void selectors(AffinityKind kind, AffinityScope scope, Selector... selectors)
      throws YRException {
    for (AffinityType type : AffinityType.values()) {
      Selector selector = selectors[type.ordinal()];
      if (selector == null || selector.getCondition() == null) {
        continue;
      }
      List<SubCondition> alternatives = new ArrayList<>(selector.getCondition().getSubConditions());
      if (selector.getCondition().isOrderPriority()) {
        settings.add(
            type.compareTo(AffinityType.REQUIRED) < 0 ? "preferred_in_order" : "required_in_order",
            true);
      } else {
        alternatives.sort(Comparator.comparingInt(SubCondition::getWeight).reversed());
      }
      for (SubCondition alternative : alternatives) {
        rule(kind, type, scope);
        for (LabelExpression expression : alternative.getExpressions()) {
          test(expression.getKey(), expression.getOperator());
        }
      }
    }
  }

  private void rule(AffinityKind kind, AffinityType type, AffinityScope scope) {
    settings
        .add("affinity", word(kind) + " " + word(type))
        .add("affinity.scope", scope == null ? null : word(scope));
  }

  private void test(String key, LabelOperator operator) throws YRException {
    if (key == null || operator == null || operator.getOperatorType() == null) {
      throw Errors.invalid(
          "invalid affinity: the test of a label needs a key and an operator type");
    }
    settings
        .put(word(operator.getOperatorType()).replace("label_", "affinity."), key)
        .addEach("affinity.value", operator.getValues());
  }

  private static String word(Enum<?> constant) {
    return constant.name().toLowerCase(Locale.ROOT);
  }
}
