#!/usr/bin/env bash
# test/brokers/run.sh COMMAND...: runs the command with the brokers' clients, in a network that has only loopback.
set -euo pipefail
cd "$(dirname "$0")/../.."
export PYTHONPATH=$PWD/build/tools/broker-clients${PYTHONPATH:+:$PYTHONPATH}
isolate=(unshare --net --uts)
[[ $EUID == 0 ]] || isolate+=(--map-root-user)
exec "${isolate[@]}" sh -c 'hostname localhost && ip link set lo up && exec "$@"' sh "$@"
