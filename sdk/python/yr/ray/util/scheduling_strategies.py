"""The values of the option ``scheduling_strategy``."""

from yr.ray._strategies import (
    DoesNotExist as DoesNotExist,
    Exists as Exists,
    In as In,
    LabelMatchExpressionsT as LabelMatchExpressionsT,
    NodeAffinitySchedulingStrategy as NodeAffinitySchedulingStrategy,
    NodeLabelSchedulingStrategy as NodeLabelSchedulingStrategy,
    NotIn as NotIn,
    PlacementGroupSchedulingStrategy as PlacementGroupSchedulingStrategy,
    SchedulingStrategyT as SchedulingStrategyT,
)
