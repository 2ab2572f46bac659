#!/usr/bin/env bash
# make test-devices [DEVICE=cuda|ascend [PEER=HOST]]: all tests over sockets, and again over NIXL. With DEVICE they use
# real cards, and end with a report.
set -euo pipefail
cd "$(dirname "$0")/../.."
device=${1:-} peer=${2:-} report=build/device-report.txt status=0
if [[ ! $device =~ ^(cuda|ascend)$ && -n $device$peer ]]; then
  echo "test-devices: DEVICE is \"$device\"; give DEVICE=cuda or DEVICE=ascend" >&2
  exit 2
fi
export YR_LONG=1 YR_TEST_DEVICE=$device

transports=(socket nixl) setup='scripts/setup.sh nixl'
[[ $device != ascend ]] || transports=(socket) setup=true
$setup
if [[ -n $peer ]] && ! ssh "$peer" "cd ${PWD@Q} && make build cpp && $setup"; then
  echo "test-devices: could not build on $peer, which needs this checkout at $PWD" >&2
  exit 2
fi

: >$report
for transport in "${transports[@]}"; do
  log=build/device-tests-$transport.log
  YR_TEST_TRANSPORT=${transport#socket} .venv/bin/python -m pytest -q test/devices | tee "$log" || status=1
  echo "Tests on one machine, over $transport: $(tail -n 1 "$log")" >>$report
  grep -E '^(FAILED|ERROR) ' "$log" >>$report || true
done
[[ -n $device ]] || exit $status

printf '\n===== Report =====\n'
cat $report
confine=()
[[ -n $peer ]] || confine=(bench/offline.sh)
"${confine[@]}" .venv/bin/python test/devices/report.py "$device" "$peer" 2>&1 | tee -a $report || status=1
echo "===== Please attach $report to an issue, whether or not the checks have passed ====="
exit $status
