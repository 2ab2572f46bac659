"""The back end ``yr`` of joblib, and so of scikit-learn. Importing this module registers it.

import joblib, yr.joblib

with joblib.parallel_config("yr"):              # options=yr.InvokeOptions(...) says what each call reserves
    search.fit(X, y)
"""

from __future__ import annotations

from concurrent.futures import Future
from typing import Any, Callable

import joblib
from joblib.parallel import AutoBatchingMixin, ParallelBackendBase

from yr.config import InvokeOptions
from yr.futures import Executor

__all__ = ["Backend"]


class Backend(AutoBatchingMixin, ParallelBackendBase):
    """Runs joblib's batches through a ``yr.futures.Executor``. Unless ``n_jobs`` is given it uses the whole cluster.

    With ``n_jobs=1`` joblib runs everything in the program. When one call fails, the others are ended.

    Args:
        options: of every call, as for the executor.
    """

    default_n_jobs = -1
    supports_retrieve_callback = True

    def __init__(self, options: InvokeOptions | None = None, **common: Any) -> None:
        super().__init__(**common)
        self._options = options
        self._executor: Executor | None = None
        self._jobs = 0

    def effective_n_jobs(self, n_jobs: int | None) -> int:
        """Return how many batches run at once: -1 is as many as the cluster has cores for, -2 one less."""
        if n_jobs == 0:
            raise ValueError("invalid n_jobs: 0, please set it to 1 or more, or to -1 for the whole cluster")
        if n_jobs is not None and n_jobs > 0:
            return n_jobs
        # With 1 joblib would run everything in this process, which may not have what the options ask for.
        return max(2, Executor(options=self._options).capacity + 1 + (n_jobs or -1))

    def configure(self, n_jobs: int = 1, parallel: Any = None, **ignored: Any) -> int:
        """Get ready for one ``Parallel``."""
        self.parallel = parallel
        self._jobs = self.effective_n_jobs(n_jobs)
        self._executor = None
        return self._jobs

    def submit(self, func: Callable[[], Any], callback: Callable[[Future[Any]], None] | None = None) -> Future[Any]:
        """Start a batch."""
        if self._executor is None:
            self._executor = Executor(self._jobs, self._options)
        future = self._executor.submit(func)
        if callback is not None:
            future.add_done_callback(callback)
        return future

    apply_async = submit  # its name before joblib 1.5

    def retrieve_result_callback(self, out: Future[Any]) -> Any:
        """Return the results of a batch that has ended, or raise what it raised."""
        return out.result()

    def abort_everything(self, ensure_ready: bool = True) -> None:
        """Give up the batches that wait, and end those that run."""
        executor, self._executor = self._executor, None
        if executor is not None:
            executor.terminate_workers()

    def terminate(self) -> None:
        """One ``Parallel`` has ended."""
        self.reset_batch_stats()


joblib.register_parallel_backend("yr", Backend)
