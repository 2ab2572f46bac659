#!/usr/bin/env bash
# test/cgroup2/run.sh PYTEST-ARGS...: boots the Debian of disk.sh, and runs boot.sh there with this build of yr.
# The guest has no network card, and what it writes is discarded.
set -euo pipefail
cd "$(dirname "$0")/../.."
work=$(mktemp -d)
trap 'rm -rf "$work"' EXIT
site=$work/files/site
mkdir -p "$site"
cp -aL build/sandbox-client/* sdk/python/yr test/harness/node.py .venv/lib/*/site-packages/{pip,pytest,_pytest,py.py,pluggy*,iniconfig,packaging,pygments} "$site"
# Compiling would be slow in the guest, which reads only the bytecode of its own version of Python.
build/tools/python3.11/bin/python -m compileall -qq "$site"
cp -a build/yr /bin/busybox test/cgroup2/* test/containers packaging configs docs/sandboxes.md "$work/files"
echo "set -- ${*@Q}" >"$work/files/arguments"
tar -C "$work/files" --mode=a+rX -cf "$work/files.tar" .
timeout 3600 qemu-system-x86_64 -accel "${ACCEL:-tcg}" -cpu Nehalem -smp 1 -m 6G -nic none -display none -serial stdio \
  -no-reboot -snapshot -drive file=build/debian/disk,format=raw,if=virtio -drive "file=$work/files.tar,format=raw,if=virtio" \
  -kernel build/debian/kernel -initrd build/debian/initrd \
  -append 'root=/dev/vda rw console=ttyS0 quiet panic=-1 mitigations=off' </dev/null | tee "$work/log"
grep -q '^exit status 0' "$work/log"
