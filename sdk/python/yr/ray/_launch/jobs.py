"""``ray job`` and its subcommands."""

from __future__ import annotations

import argparse
import asyncio
import importlib
import subprocess
from typing import Any

from yr.ray._launch.nodes import json_object
from yr.ray.job_submission import JobStatus, JobSubmissionClient


def add_commands(commands: Any) -> None:
    """Add the command to a parser's subparsers."""
    group = commands.add_parser("job", help="submit and manage jobs").add_subparsers(required=True, dest="action")
    actions = {"submit": _submit, "status": _status, "logs": _logs, "stop": _stop, "delete": _delete, "list": _list}
    parsers = {name: group.add_parser(name) for name in actions}
    for name, parser in parsers.items():
        parser.set_defaults(run=lambda args: actions[args.action](JobSubmissionClient(args.address), args) or 0)
        parser.add_argument("--address")
        parser.add_argument("--log-style", "--log-color", help=argparse.SUPPRESS)
        parser.add_argument("--verbose", "-v", action="store_true", help=argparse.SUPPRESS)
        if name not in ("submit", "list"):
            parser.add_argument("id")
    parsers["logs"].add_argument("--follow", "-f", action="store_true")
    parsers["stop"].add_argument("--no-wait", action="store_true", help=argparse.SUPPRESS)

    submit = parsers["submit"]
    submit.add_argument("--submission-id", "--job-id", dest="id")
    submit.add_argument("--working-dir")
    environment = submit.add_mutually_exclusive_group()
    environment.add_argument("--runtime-env", help="a YAML file")
    environment.add_argument("--runtime-env-json", type=json_object)
    for name in "metadata-json", "entrypoint-resources":
        submit.add_argument(f"--{name}", type=json_object)
    for name in "num-cpus", "num-gpus", "memory":
        submit.add_argument(f"--entrypoint-{name}", type=float)
    submit.add_argument("--no-wait", action="store_true")
    submit.add_argument("entrypoint", nargs="+")


def _read_yaml(path: str) -> dict[str, Any]:
    try:
        yaml = importlib.import_module("yaml")
    except ImportError:
        raise RuntimeError("--runtime-env needs PyYAML; install it, or use --runtime-env-json") from None
    with open(path, "rb") as file:
        text = file.read(4 << 20)
        if file.read(1):
            raise ValueError(f"--runtime-env: {path} is too large: the limit is 4 MiB; check that it is the right file")
    try:
        return dict(yaml.safe_load(text) or {})
    except (yaml.YAMLError, TypeError, ValueError) as e:
        raise ValueError(f"--runtime-env: {path} is not a YAML mapping: {e}") from None


def _submit(client: JobSubmissionClient, args: argparse.Namespace) -> int:
    runtime_env = _read_yaml(args.runtime_env) if args.runtime_env else args.runtime_env_json or {}
    if args.working_dir:
        runtime_env["working_dir"] = args.working_dir
    args.id = client.submit_job(
        entrypoint=subprocess.list2cmdline(args.entrypoint),  # Ray's quoting, which leaves $NAME and && to the shell
        submission_id=args.id,
        runtime_env=runtime_env,
        metadata=args.metadata_json,
        **{name: value for name, value in vars(args).items() if name.startswith("entrypoint_")},
    )
    print(f"Job '{args.id}' submitted successfully", flush=True)
    if args.no_wait:
        return 0
    asyncio.run(_follow(client, args.id))
    _status(client, args)
    return int(client.get_job_status(args.id) not in (JobStatus.SUCCEEDED, JobStatus.STOPPED))


async def _follow(client: JobSubmissionClient, job: str) -> None:
    async for text in client.tail_job_logs(job):
        print(text, end="", flush=True)


def _status(client: JobSubmissionClient, args: argparse.Namespace) -> None:
    job = client.get_job_info(args.id)
    ending = {"SUCCEEDED": "succeeded", "FAILED": "failed", "STOPPED": "was stopped"}.get(job.status.value)
    print(f"Job '{args.id}' {ending}" if ending else f"Status for job '{args.id}': {job.status}")
    if job.message:
        print(f"Status message: {job.message}")


def _logs(client: JobSubmissionClient, args: argparse.Namespace) -> None:
    if args.follow:
        asyncio.run(_follow(client, args.id))
    else:
        print(client.get_job_logs(args.id), end="")


def _stop(client: JobSubmissionClient, args: argparse.Namespace) -> None:
    client.stop_job(args.id)
    _status(client, args)


def _delete(client: JobSubmissionClient, args: argparse.Namespace) -> None:
    client.delete_job(args.id)
    print(f"Job '{args.id}' was deleted")


def _list(client: JobSubmissionClient, args: argparse.Namespace) -> None:
    for job in client.list_jobs():
        print(job)
