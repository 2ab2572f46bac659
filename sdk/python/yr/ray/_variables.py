"""The environment variables that make yr's workers behave as Ray's do."""

from __future__ import annotations

import os
import shutil
from typing import TYPE_CHECKING

from yr.ray import _strict
from yr.worker import is_worker, variable_is_on

if TYPE_CHECKING:
    from typing import Any, Protocol

    class Session(Protocol):
        """What the variables depend on in a worker's session."""

        @property
        def runtime_env(self) -> dict[str, Any]:
            """The inherited ``runtime_env``."""

        @property
        def resources(self) -> dict[str, float]:
            """The worker's reserved resources."""

        @property
        def is_actor(self) -> bool:
            """Whether the worker hosts an actor."""


EXPAND = {"YR_WORKER_EXPAND_VARIABLES": "1"}
_CHOSEN_THREADS = "RAY_YR_CHOSEN_THREADS"  # OMP_NUM_THREADS of the node or the runtime_env; empty if neither has it
_VISIBLE_DEVICES = {"GPU": "CUDA_VISIBLE_DEVICES", "NPU": "ASCEND_RT_VISIBLE_DEVICES"}


def for_worker(session: Session) -> dict[str, str]:
    """Return the variables that select yr's optional behavior for a worker."""
    variables = dict(EXPAND)
    given = session.runtime_env.get("env_vars", {})
    if _strict.VARIABLE in given:
        strict = variable_is_on(_strict.VARIABLE, variables=given)
    elif is_worker():
        strict = _strict.follows_ray("the tasks and actors that a worker starts can go on after it has died")
    else:
        strict = _strict.is_strict()
    if strict:
        variables[_strict.VARIABLE] = variables["YR_WORKER_LOOP_PER_GROUP"] = "1"
        variables["YR_WORKER_THREADS_PER_GROUP"] = "1"
        if session.resources.get("CPU", 0) > 1:
            variables[_CHOSEN_THREADS] = "${OMP_NUM_THREADS}"
    elif _strict.VARIABLE not in given and os.environ.get(_strict.VARIABLE):  # the choice wins in workers too
        variables[_strict.VARIABLE] = "0"
    if (session.is_actor or strict) and not variable_is_on("YR_KEEP_CHILDREN", variables=given):
        variables["YR_WORKER_END_CHILDREN"] = "1" if strict else "unused"
    if strict:
        variables["YR_WORKER_OWN_CHILDREN"] = "1"
    # Only the worker sees Ray's switches from all sources: the node, the job and the runtime_env.
    variables.update({f"YR_NOSET_{name}": "1" for kind, name in _VISIBLE_DEVICES.items() if kind in session.resources})
    return variables


def select_devices() -> None:
    """Hide the devices that this worker has not reserved, unless Ray's switches say otherwise."""
    for kind, name in _VISIBLE_DEVICES.items():
        reserved = os.environ.get(f"{kind}-DEVICE-IDS", "")
        hides_others = reserved or variable_is_on("RAY_ACCEL_ENV_VAR_OVERRIDE_ON_ZERO")
        if hides_others and not variable_is_on(f"RAY_EXPERIMENTAL_NOSET_{name}"):
            os.environ[name] = reserved


def select_threads(session: Session) -> None:
    """Set OMP_NUM_THREADS to the reserved CPUs. Unlike yr, Ray does not limit it to the machine's cores."""
    if os.environ.pop(_CHOSEN_THREADS, None) == "":
        os.environ["OMP_NUM_THREADS"] = str(int(session.resources["CPU"]))


def gpu_args(count: int | None) -> list[str]:
    """Return the options of ``yr start`` for ``num_gpus``."""
    args = ["--gpus"] if count != 0 and shutil.which("nvidia-smi") else []
    if not count:
        return args
    visible = os.environ.get("CUDA_VISIBLE_DEVICES")
    if count != int(count) or count < 0:
        problem = f"the num_gpus of a node must be a whole number of at least 0, but is {count}"
    elif visible is not None and len(visible.replace(",", " ").split()) < count:
        problem = f"num_gpus is {count}, but CUDA_VISIBLE_DEVICES={visible} names fewer; change one of them"
    else:
        return [*args, f"--set=function_agent.args.gpu_count={int(count)}"]
    _strict.reject(ValueError(problem))
    return args or [f"--resource=GPU={count}"]
