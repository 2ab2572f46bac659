"""Connections last, so that a dropped one is used again."""

_POSTGRES = {"ENGINE": "django.db.backends.postgresql", "NAME": "postgres", "USER": "yr"}
DATABASES = {
    "default": {**_POSTGRES, "CONN_MAX_AGE": None, "CONN_HEALTH_CHECKS": True, "ATOMIC_REQUESTS": True},
    "other": _POSTGRES,
    "lite": {"ENGINE": "django.db.backends.sqlite3", "NAME": ":memory:"},
}
INSTALLED_APPS = ["shop"]
ROOT_URLCONF = "shop.checks"
ALLOWED_HOSTS = ["*"]
SECRET_KEY = "for tests"
