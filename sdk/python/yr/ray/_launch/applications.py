"""What ``serve deploy``, ``status``, ``config`` and ``shutdown`` ask of Ray's dashboard. Here they are programs."""

from __future__ import annotations

import importlib
import inspect
import json
import os
import sys
from typing import Any

from yr.ray import _cluster, _objects, _session
from yr.ray._launch import machine
from yr.ray.actor import get_actor
from yr.ray.job_submission import START_FOLDER_VARIABLE
from yr.ray.remote_function import RemoteFunction

_DEFAULT_ADDRESS = "http://localhost:8265"
# By argument of Serve's start: its field in a configuration. Older releases lack some.
_START_OPTIONS = {
    "proxy_location": "proxy_location",
    "global_logging_config": "logging_config",
    "global_tracing_config": "tracing_config",
    "controller_options": "controller_options",
}


def _serve(module: str) -> Any:
    return importlib.import_module(f"ray.serve.{module}")


def _fields(model: Any) -> dict[str, Any]:
    return dict(model.model_dump() if hasattr(model, "model_dump") else model.dict())


class Client:
    """Replaces ``ServeSubmissionClient``. Without a head of ``ray start``, the default address means yr's cluster."""

    def __init__(self, address: str) -> None:
        self._address = "auto" if address == _DEFAULT_ADDRESS and not machine.local_node(address) else address
        self._connect()

    def _connect(self) -> None:
        _session.init(self._address, namespace="serve", log_to_driver=False, ignore_reinit_error=True)

    def get_serve_details(self) -> Any:
        """Return the state of Serve, as plain data."""
        try:
            controller = get_actor("SERVE_CONTROLLER_ACTOR", "serve")
        except ValueError:
            details = _serve("schema").ServeInstanceDetails.get_empty_schema_dict()
        else:
            details = _objects.get(controller.get_serve_instance_details.remote())
        return json.loads(json.dumps(details))

    def deploy_applications(self, fields: dict[str, Any]) -> None:
        """Start Serve if necessary, and hand it a configuration. This does not wait for the applications."""
        config, start = _serve("schema").ServeDeploySchema(**fields), _serve("_private.api").serve_start
        self._enter_start_folder()
        known, http = inspect.signature(start).parameters, _fields(config.http_options)
        options = {name: getattr(config, field, None) for name, field in _START_OPTIONS.items() if name in known}
        if "proxy_location" not in known:
            http["location"] = "NoServer" if config.proxy_location == "Disabled" else config.proxy_location.value
        client = start(http_options=http, grpc_options=_fields(config.grpc_options), **options)
        if config.logging_config:
            client.update_global_logging_config(config.logging_config)
        client.deploy_apps(config)

    def delete_applications(self) -> None:
        """End all applications, and Serve itself."""
        _serve("api").shutdown()

    def _enter_start_folder(self) -> None:
        """Have a new controller import from the folder of ``ray start --head``, as on Ray, or else from this one."""
        on_head = RemoteFunction(
            lambda: os.getenv(START_FOLDER_VARIABLE), {"num_cpus": 0, "resources": {_cluster._HEAD_RESOURCE: 0.001}}
        )
        folder = _objects.get(on_head.remote()) or os.getcwd()
        _session.shutdown()  # workers get the paths with which their program has connected
        sys.path.insert(0, folder)
        if os.path.isdir(folder):
            os.chdir(folder)
        self._connect()
