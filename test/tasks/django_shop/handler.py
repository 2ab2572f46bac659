from typing import Any

import django
from django.apps import apps

django.setup()


def count(event: Any, context: Any) -> int:
    return apps.get_model("shop.Order").objects.count()
