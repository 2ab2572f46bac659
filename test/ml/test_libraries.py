"""scikit-learn, joblib and Dask on a cluster, and the threads of numeric libraries."""

from __future__ import annotations

import os
import time

import dask
import dask.array
import joblib
import numpy as np
import pytest
import yr
import yr.joblib
from sklearn.datasets import make_classification
from sklearn.ensemble import RandomForestClassifier
from sklearn.linear_model import LogisticRegression
from sklearn.model_selection import GridSearchCV
from yr.futures import Executor

X, Y = make_classification(2000, 20, random_state=0)


in_a_worker = lambda: "YR_RUNTIME_ID" in os.environ  # noqa: E731  by value: no worker imports all of the above


def test_a_search_finds_what_it_finds_alone():
    def score(model, x, y):
        return model.score(x, y) + in_a_worker()

    search = GridSearchCV(LogisticRegression(), {"C": [0.001, 0.1, 10]}, scoring=score, cv=3)
    alone = search.fit(X, Y).cv_results_["mean_test_score"]
    with joblib.parallel_config("yr"):
        assert np.allclose(search.fit(X, Y).cv_results_["mean_test_score"], alone + 1)


def test_a_forest_is_the_same():
    forest = RandomForestClassifier(8, random_state=0)
    alone = forest.fit(X, Y).predict_proba(X)
    with joblib.parallel_config("yr"):
        assert np.allclose(forest.fit(X, Y).predict_proba(X), alone)


def test_joblib_keeps_order_takes_options_and_counts_the_cluster():
    with joblib.parallel_config("yr"):
        assert [joblib.effective_n_jobs(n) for n in (-1, -2, -9, 7)] == [3, 2, 2, 7]
        assert joblib.Parallel()(joblib.delayed(abs)(-n) for n in range(5000)) == list(range(5000))
        unordered = joblib.Parallel(return_as="generator_unordered")(joblib.delayed(abs)(-n) for n in range(50))
        assert sorted(unordered) == list(range(50))
    with joblib.parallel_config("yr", options=yr.InvokeOptions(cpu=3000, env_vars={"WHO": "me"})):
        assert joblib.Parallel()([joblib.delayed(os.getenv)("WHO")]) == ["me"]


def test_a_failure_ends_the_other_batches_and_joblib_goes_on():
    every_core = yr.invoke(in_a_worker).options(yr.InvokeOptions(cpu=3000))
    with joblib.parallel_config("yr"), joblib.Parallel() as parallel:
        with pytest.raises(ValueError, match="non-negative"):
            parallel(joblib.delayed(time.sleep)(seconds) for seconds in (600, -1, 600, 600))
        assert yr.get(every_core.invoke(), 20)
        assert parallel(joblib.delayed(in_a_worker)() for _ in range(4)) == [True] * 4


def test_dask_computes_its_graphs():
    array = dask.array.from_array(X, chunks=(500, 10))
    with Executor() as pool, dask.config.set(scheduler=pool):
        assert np.allclose((array.T @ array).compute(), X.T @ X)
        assert dask.delayed(in_a_worker)().compute()
        with pytest.raises(ZeroDivisionError):
            dask.delayed(divmod)(1, 0).compute()


@pytest.mark.parametrize("cpu", [500, 2000])
def test_numpy_and_torch_have_as_many_threads_as_cores_were_reserved(cpu):
    def threads():
        import threadpoolctl
        import torch

        np.ones((300, 300)) @ np.ones((300, 300))
        return {pool["num_threads"] for pool in threadpoolctl.threadpool_info()} | {torch.get_num_threads()}

    found = yr.get(yr.invoke(threads).options(yr.InvokeOptions(cpu=cpu)).invoke())
    assert found == {min(max(1, cpu // 1000), joblib.cpu_count(only_physical_cores=True))}
