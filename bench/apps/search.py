"""A search of scikit-learn over the parameters of a tree, with cross-validation, through the back end of joblib."""

from __future__ import annotations

from typing import Any, Callable

import joblib
from sklearn.datasets import load_digits
from sklearn.model_selection import RandomizedSearchCV
from sklearn.tree import DecisionTreeClassifier
from systems import joblib_backend

STORE_MIB = 2048
FOLDS = 5
SPACE = {"max_depth": range(2, 20), "min_samples_leaf": range(1, 20), "max_features": range(4, 64)}


def prepare(ray: Any, scale: int) -> tuple[str, Callable[[], Any]]:
    backend, candidates = joblib_backend(ray), 20 * scale
    images, digits = load_digits(return_X_y=True)

    def search(count: int) -> list[float]:
        tree = DecisionTreeClassifier(random_state=0)
        searcher = RandomizedSearchCV(tree, SPACE, n_iter=count, cv=FOLDS, n_jobs=-1, random_state=0)
        with joblib.parallel_config(backend):
            searcher.fit(images, digits)
        return searcher.cv_results_["mean_test_score"].tolist()

    search(2)
    return f"{candidates * FOLDS} fits", lambda: search(candidates)
