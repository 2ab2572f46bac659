#!/usr/bin/env bash
# test/containers/qemu.sh PYTEST-ARGS...: runs the tests of containers on Debian's kernel with cgroup v2.
# The guest has no network, and sees this machine's files read-only.
set -euo pipefail
cd "$(dirname "$0")/../.."
work=$(mktemp -d)
trap 'rm -rf "$work"' EXIT
mkdir -p "$work"/initrd/{bin,host}
cp /bin/busybox "$work/initrd/bin/"
modules='virtio_ring virtio virtio_pci_modern_dev virtio_pci_legacy_dev virtio_pci netfs fscache 9pnet 9pnet_virtio 9p'
modules+=' crc16 crc32c_generic mbcache jbd2 ext4 loop overlay tun'
for module in $modules; do
  find build/kernel -name "$module.ko*" -exec cp {} "$work/initrd/" \;
done
cat >"$work/initrd/init" <<EOF
#!/bin/busybox sh
/bin/busybox --install /bin
for module in ${modules}; do insmod /\$module.ko*; done
mount -t 9p -o ro,trans=virtio,cache=loose,msize=512000 host /host
mount -t proc proc /host/proc
mount -t sysfs sys /host/sys
mount -t cgroup2 cgroup /host/sys/fs/cgroup
mount -t devtmpfs dev /host/dev
mount -t tmpfs tmp /host/tmp
mount -t tmpfs run /host/run
echo +memory +cpu +pids >/host/sys/fs/cgroup/cgroup.subtree_control
cp /tests /host/run/
exec switch_root /host /bin/bash /run/tests
EOF
cat >"$work/initrd/tests" <<EOF
export PATH=/usr/sbin:/usr/bin HOME=/tmp YR_LONG=1 YR_TEST_CGROUP=/sys/fs/cgroup
cd ${PWD@Q}
cp build/yr /tmp/yr && export YR_BIN=/tmp/yr
test/containers/run.sh .venv/bin/python -m pytest -v --color=no -p no:cacheprovider test/containers ${@@Q}
echo "exit status \$?"
busybox poweroff -f
EOF
chmod +x "$work/initrd/init"
(cd "$work/initrd" && find . | busybox cpio -o -H newc >../initrd.cpio)
qemu-system-x86_64 -accel "${ACCEL:-tcg}" -cpu max -m 6G -nic none -display none -serial stdio -no-reboot \
  -kernel build/kernel/boot/vmlinuz-* -initrd "$work/initrd.cpio" -append 'console=ttyS0 loglevel=1 panic=-1 mitigations=off' \
  -virtfs local,path=/,mount_tag=host,security_model=none,readonly=on,multidevs=remap </dev/null | tee "$work/log"
grep -q '^exit status 0' "$work/log"
