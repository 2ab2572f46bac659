"""Ray's core API on yr. docs/from-ray.md describes it, and the SDK's DESIGN.md explains how it is built.

Run an unmodified program with ``yr ray program.py``.
``import yr.ray as ray`` leaves the name ``ray`` alone for other modules.
"""

import functools
import logging

from yr.ray import _importer, actor, exceptions, remote_function, runtime_context, runtime_env, util
from yr.ray._cluster import available_resources, cluster_resources, nodes, timeline
from yr.ray._decorator import remote
from yr.ray._ids import ActorID, JobID, NodeID, PlacementGroupID, TaskID, WorkerID
from yr.ray._importer import install
from yr.ray._objects import DynamicObjectRefGenerator, ObjectRef, ObjectRefGenerator, cancel, get, put, wait
from yr.ray._session import LOCAL_MODE, SCRIPT_MODE, WORKER_MODE, init, is_initialized, shutdown
from yr.ray.actor import get_actor, kill, method
from yr.ray.runtime_context import get_gpu_ids, get_runtime_context

logger = logging.getLogger("ray")
ObjectID = ObjectRef  # the former name, which Modin still uses
__commit__ = "yr"
__all__ = [
    "LOCAL_MODE", "SCRIPT_MODE", "WORKER_MODE", "ActorID", "DynamicObjectRefGenerator", "JobID", "NodeID", "ObjectRef",
    "ObjectRefGenerator", "PlacementGroupID", "TaskID", "WorkerID", "actor", "available_resources", "cancel",
    "cluster_resources", "exceptions", "get", "get_actor", "get_gpu_ids", "get_runtime_context", "init", "install",
    "is_initialized", "kill", "method", "nodes", "put", "remote", "remote_function", "runtime_context", "runtime_env",
    "shutdown", "timeline", "util", "wait",
]  # fmt: skip
__getattr__ = functools.partial(_importer.missing_attribute, __name__)
