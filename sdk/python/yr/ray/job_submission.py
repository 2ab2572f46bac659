"""``ray.job_submission``, on the command ``yr job``."""

from __future__ import annotations

import asyncio
import codecs
import json
import math
import os
import re
from collections.abc import AsyncIterator
from dataclasses import dataclass
from datetime import datetime
from enum import Enum
from typing import Any

from yr.ray import _strict, _variables
from yr.ray._ids import NodeID
from yr.ray._launch import machine, modules
from yr.ray._session import MB
from yr.ray._unsupported import message, refuse_arguments
from yr.ray.runtime_env import JOB_VARIABLE, for_yr, inherit

START_FOLDER_VARIABLE = "YR_RAY_START_FOLDER"  # where `ray start` was run; a job without a working_dir runs there
_ENTER_START_FOLDER = f'cd "${{{START_FOLDER_VARIABLE}:-.}}" || exit; '
_MIN_MILLICORES, _MIN_MB = 300, 128  # that a job of yr can reserve
_AFFECTS_COMMAND = re.compile(r"(YR_(?!WORKER_)|XDG_|SSL_|SLURM_).*|.*_PROXY|HOME|PATH|TMPDIR", re.IGNORECASE)
_PAGE = 1000  # jobs in one answer


class JobStatus(str, Enum):
    """The state of a job."""

    PENDING = "PENDING"
    RUNNING = "RUNNING"
    STOPPED = "STOPPED"
    SUCCEEDED = "SUCCEEDED"
    FAILED = "FAILED"

    def __str__(self) -> str:
        return self.name

    def is_terminal(self) -> bool:
        """Return whether the job has ended."""
        return self not in (JobStatus.PENDING, JobStatus.RUNNING)


class JobType(str, Enum):
    """How a job was started. Only submitted jobs are listed."""

    SUBMISSION = "SUBMISSION"
    DRIVER = "DRIVER"


@dataclass
class JobDetails:
    """What the cluster knows about a job."""

    submission_id: str
    status: JobStatus
    entrypoint: str
    message: str | None
    metadata: dict[str, str]
    runtime_env: dict[str, Any]
    start_time: int | None  # in milliseconds since 1970
    end_time: int | None
    driver_exit_code: int | None
    driver_node_id: str | None
    type: JobType = JobType.SUBMISSION


JobInfo = JobDetails


class JobSubmissionClient:
    """Submits and manages jobs. A method raises ``RuntimeError`` if its request fails or its job does not exist.

    Args:
        address: of any node, also with ``http://`` or ``ray://``. The default is ``RAY_API_SERVER_ADDRESS``, then
            ``RAY_ADDRESS``, and then this machine's cluster.
        headers: may hold ``Authorization`` with a bearer token.

    Raises:
        ConnectionError: the cluster cannot be reached, or refuses the token.
    """

    def __init__(
        self, address: str | None = None, *, headers: dict[str, str] | None = None, verify: Any = True, **others: Any
    ) -> None:
        headers = {name.lower(): value for name, value in (headers or {}).items()}
        authorization = headers.pop("authorization", "")
        refuse_arguments("JobSubmissionClient", {**others, "headers": headers, "verify": verify is not True})
        self._target, self._variables = machine.target(address or os.environ.get("RAY_API_SERVER_ADDRESS"))
        if authorization:
            self._variables["YR_TOKEN"] = authorization.removeprefix("Bearer ")
        try:
            self._run("list", "--limit=1")
        except RuntimeError as e:
            raise ConnectionError(str(e)) from None

    def submit_job(
        self,
        *,
        entrypoint: str,
        submission_id: str | None = None,
        job_id: str | None = None,
        runtime_env: dict[str, Any] | None = None,
        metadata: dict[str, str] | None = None,
        entrypoint_num_cpus: float | None = None,
        entrypoint_num_gpus: float | None = None,
        entrypoint_memory: float | None = None,
        entrypoint_resources: dict[str, float] | None = None,
        **others: Any,
    ) -> str:
        """Start a shell command, in which yr serves ``import ray``, and return the job's ID."""
        refuse_arguments("submit_job", others)
        env = inherit({}, runtime_env)
        job = submission_id or job_id or f"raysubmit_{os.urandom(8).hex()}"
        variables = {_strict.VARIABLE: "1", **env.get("env_vars", {}), **_variables.EXPAND}
        variables[JOB_VARIABLE] = json.dumps(env)
        # Other users can read a command line, so values go through the command's environment where they can.
        hidden = {name: value for name, value in variables.items() if not _AFFECTS_COMMAND.fullmatch(name)}
        options = [f"--id={job}", "--ray", "--no-wait", "--output=json"]
        options += [f"--env={name}" if name in hidden else f"--env={name}={value}" for name, value in variables.items()]
        options += [f"--metadata={name}={value}" for name, value in (metadata or {}).items()]
        options += [f"--resource={name}={amount}" for name, amount in (entrypoint_resources or {}).items()]
        if entrypoint_num_cpus:
            options.append(f"--cpu={max(_MIN_MILLICORES, round(entrypoint_num_cpus * 1000))}")
        else:
            options.append("--env=YR_JOB_RESERVES_CPU=0")
        if entrypoint_num_gpus:
            options.append(f"--gpu={entrypoint_num_gpus}")
        if entrypoint_memory:
            options.append(f"--memory={max(_MIN_MB, math.ceil(entrypoint_memory / MB))}")
        command = entrypoint if "working_dir" in env else _ENTER_START_FOLDER + entrypoint
        if env.get("py_modules"):
            command = modules.EXPORT + command
        with modules.packed(env) as uploaded:
            arguments = "job", "submit", *self._target, *options, *_code_options(uploaded), "--", command
            machine.run_yr(*arguments, variables={**self._variables, **hidden}, quiet=False)
        return job

    def get_job_info(self, job_id: str) -> JobDetails:
        """Describe a job."""
        return _details(json.loads(self._run("status", "--output=json", "--", job_id)))

    def get_job_status(self, job_id: str) -> JobStatus:
        """Return a job's state."""
        return self.get_job_info(job_id).status

    def list_jobs(self) -> list[JobDetails]:
        """Describe all submitted jobs."""
        jobs: list[JobDetails] = []
        while page := json.loads(self._run("list", "--output=json", f"--limit={_PAGE}", f"--offset={len(jobs)}")):
            jobs += map(_details, page)
        return jobs

    def get_job_logs(self, job_id: str) -> str:
        """Return what a job has printed so far."""
        return self._run("logs", "--", job_id)

    async def tail_job_logs(self, job_id: str) -> AsyncIterator[str]:
        """Yield what a job prints, until it ends."""
        command = machine.program(), "job", "logs", *self._target, "--follow", "--", job_id
        env, decoder = machine.environment(self._variables), codecs.getincrementaldecoder("utf-8")("replace")
        process: Any = await asyncio.create_subprocess_exec(*command, env=env, stdout=asyncio.subprocess.PIPE)
        try:
            while data := await process.stdout.read(1 << 16):
                yield decoder.decode(data)
            if await process.wait():
                raise RuntimeError(f"the log of the job {job_id!r} cannot be read; standard error has the reason")
        finally:
            if process.returncode is None:
                process.kill()
                await process.communicate()

    def stop_job(self, job_id: str) -> bool:
        """Stop a job, and return False if it had already ended."""
        if self.get_job_status(job_id).is_terminal():
            return False
        self._run("stop", "--", job_id)
        return True

    def delete_job(self, job_id: str) -> bool:
        """Remove a job that has ended, and return True."""
        self._run("delete", "--", job_id)
        return True

    def _run(self, action: str, *arguments: str) -> str:
        return machine.run_yr("job", action, *self._target, *arguments, variables=self._variables)


def _code_options(env: dict[str, Any]) -> list[str]:
    converted = for_yr(env)
    if "conda" in converted:
        raise NotImplementedError(message("runtime_env['conda'] of a job, unlike that of ray.init,"))
    return [
        *(f"--pip={requirement}" for requirement in converted.get("pip", ())),
        *(f"--exclude={pattern}" for pattern in converted.get("excludes", ()) if "working_dir" in env),
        *(f"--{key.replace('_', '-')}={converted[key]}" for key in converted.keys() & {"working_dir", "image"}),
    ]


def _details(job: dict[str, Any]) -> JobDetails:
    return JobDetails(
        submission_id=job["id"],
        status=JobStatus(job["state"]),
        entrypoint=job["command"].removeprefix(modules.EXPORT).removeprefix(_ENTER_START_FOLDER),
        message=job.get("reason"),
        metadata=job.get("metadata", {}),
        runtime_env=json.loads(job.get("env", {}).get(JOB_VARIABLE, "{}")),
        start_time=_milliseconds(job.get("submitted")),
        end_time=_milliseconds(job.get("ended")),
        driver_exit_code=job.get("exit_code"),
        driver_node_id=NodeID.of(job["node"]).hex() if "node" in job else None,
    )


def _milliseconds(time: str | None) -> int | None:
    if time is None:
        return None
    fraction = re.search(r"\.\d+", time)  # Python 3.9 cannot parse nanoseconds
    seconds = datetime.strptime(re.sub(r"\.\d+", "", time), "%Y-%m-%dT%H:%M:%S%z").timestamp()
    return int(1000 * (seconds + float(fraction[0] if fraction else 0)))
