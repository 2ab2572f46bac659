#!/usr/bin/env bash
# bench/offline.sh COMMAND...: runs a command that starts a peer, in a network of its own that has only loopback.
# Ray listens on every address that it finds. Unless told as here, it also asks the metadata services of clouds where
# it is, and looks for a route to a public address.
set -euo pipefail
home=$(mktemp -d)
trap 'rm -rf "$home"' EXIT
echo '{}' >"$home/ray_bootstrap_config.yaml"
GOCACHE=$(go env GOCACHE) GOPATH=$(go env GOPATH) HOME=$home RAY_USAGE_STATS_ENABLED=0 RAY_ENABLE_WINDOWS_OR_OSX_CLUSTER=0 \
  unshare --net --map-root-user sh -c 'ip link set lo up && exec "$@"' sh "$@"
