"""The address and the token that the command and all SDKs share. pkg/discovery/login.go has the same rules."""

from __future__ import annotations

import json
import os
from typing import NamedTuple

_LOCAL_NODE_VARIABLES = ("YR_MASTER_INFO", "YR_MASTER_INFO_PATH", "YR_AGENT_SOCKET")


class Login(NamedTuple):
    """A cluster and the credentials for it. An empty address means the node of this machine."""

    address: str = ""
    token: str = ""
    ca: str = ""  # the file with the authority of the nodes' certificates


def resolve(address: str = "") -> Login:
    """Return the cluster that the environment or `yr login` names, unless an address is given.

    Raises:
        ValueError: the saved login cannot be read.
    """
    variable = os.environ.get
    login = Login(address or variable("YR_SERVER_ADDRESS", ""))
    if not login.address and not any(map(variable, _LOCAL_NODE_VARIABLES)):
        login = _saved()
    if not login.address:
        return login
    token = variable("YR_JWT_TOKEN") or variable("YR_TOKEN") or login.token
    return Login(login.address, token, variable("YR_VERIFY_FILE") or login.ca)


def _saved() -> Login:
    path = os.path.join(os.environ.get("XDG_CONFIG_HOME") or os.path.expanduser("~/.config"), "yr", "login.json")
    if not os.path.exists(path):
        return Login()
    try:
        with open(path, encoding="utf-8") as file:
            saved = json.load(file)
        return Login(saved["address"], saved["token"], saved.get("ca", ""))
    except (OSError, ValueError, KeyError, TypeError):
        raise ValueError(f"{path} is damaged or unreadable; run `yr login` again, or `yr logout`") from None
