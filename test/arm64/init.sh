#!/bin/bash
# Process 1 of the machine that run.sh boots.
set -euo pipefail
export PATH=/opt/test/site/bin:/usr/bin:/bin PYTHONPATH=/opt/test/site HOME=/root LANG=C.UTF-8

finish() {
  local status=$?
  ((status == 0)) || tail -n 40 build/demo/sessions/latest/logs/yr_daemon.log || true
  echo "exit status $status"
  busybox poweroff -f
}
trap finish EXIT

busybox mount -t proc proc /proc
busybox mount -t sysfs sys /sys
busybox mount -t devtmpfs dev /dev
ln -s /proc/self/fd /dev/fd
busybox ip link set lo up
busybox hostname arm64
date -s "@$NOW" >/dev/null
ulimit -n 65536
cd /opt/test

uname -srm
python -c 'import mmap; print("page size", mmap.PAGESIZE); assert mmap.PAGESIZE == 65536'
if [[ -e counter ]]; then
  yr start --master -s 'values.host_ip="127.0.0.1"' -s values.cpu_num=8000 -s values.memory_num=8192 >/dev/null
  ./counter --codePath="$PWD/libcounter.so"
  yr stop
fi
scripts/demo.sh installed
python test/kernels/memory.py
./kernel.test -test.v
./store.test -test.v -test.short -test.timeout=10m -rapid.checks=3
