#!/usr/bin/env bash
# A command provider whose machines are processes on the master, for trying pools out. See docs/pools.md.
#
#   local.sh DIRECTORY [OPTION OF yr start]... start NAME | stop NAME | list
set -euo pipefail
directory=$1
shift
options=()
while [[ $1 == -* ]]; do
  options+=("$1")
  shift
done
mkdir -p "$directory"
cd "$directory"

# The name is among the node's arguments, so a process that has reused the ID is not mistaken for it.
is_running() { [[ -f $1.pid ]] && grep -qsF "$1" "/proc/$(<"$1.pid")/cmdline"; }

case $1 in
  start)
    read -r credential
    setsid yr start --pool-credential - --host 127.0.0.1 --log-dir-prefix "$PWD/$2" "${options[@]}" \
      <<<"$credential" >"$2.log" 2>&1 &
    echo $! >"$2.pid"
    ;;
  stop)
    if is_running "$2"; then kill "$(<"$2.pid")"; fi
    ;;
  list)
    for file in *.pid; do
      if is_running "${file%.pid}"; then echo "${file%.pid} process $(<"$file")"; fi
    done
    ;;
esac
