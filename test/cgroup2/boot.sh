#!/usr/bin/env bash
# Runs in the guest: installs yr as its deb does, adds an ordinary user, and runs the tests. It prepares no cgroup.
set -euo pipefail
[ "$PWD" = /opt/test ]
mv yr busybox /usr/bin
install -D packaging/config.toml /usr/share/yr/config.toml
install -D packaging/service.env /etc/yuanrong/service.env
cp configs/yuanrong.service /usr/lib/systemd/system
mkdir -p /usr/lib/yr/python
mv site/yr /usr/lib/yr/python
useradd --create-home --shell /bin/bash ada
echo 'ada ALL=NOPASSWD: /usr/bin/apt-get' >/etc/sudoers.d/ada
sh packaging/postinstall.sh configure

# There is no package index, so the virtual environment already has what the guide installs.
python3 -m venv --without-pip --system-site-packages /opt/venv
mv site/* /opt/venv/lib/*/site-packages
printf '#!/bin/sh\nexec python -m pip --disable-pip-version-check "$@"\n' | install /dev/stdin /opt/venv/bin/pip
echo '. /opt/venv/bin/activate' >/etc/profile.d/venv.sh
ip address add 192.0.2.1/32 dev lo

# shellcheck disable=SC1091 # run.sh writes it
. ./arguments
PYTHONPATH=containers /opt/venv/bin/python -m pytest -v -rfEsx --color=no --tb=short --durations=0 test_debian.py "$@" | cat
