#!/bin/sh
# test/containers/run.sh COMMAND...: runs a command in a network namespace that has no way out.
# Without root it runs the command as it is, and the tests skip.
set -eu
root=$(cd "$(dirname "$0")/../.." && pwd)
export PYTHONPATH="$root/sdk/python:$root/test/containers:$root/build/sandbox-client"
unshare --net true 2>/dev/null || exec "$@"
YR_TEST_OFFLINE=1 exec unshare --net sh -c 'ip link set lo up && ip address add 192.0.2.1/32 dev lo && exec "$@"' sh "$@"
