#!/usr/bin/env bash
# test/cgroup2/disk.sh DIR: writes the disk, the kernel and the initrd of a Debian 12 with systemd. It needs root.
# At each boot, that system unpacks the tar on its second disk into /opt/test, runs boot.sh there, and powers off.
set -euo pipefail
mkdir -p "$1"
work=$(mktemp -d)
trap 'rm -rf --one-file-system "$work"' EXIT
chmod 755 "$work"
root=$work/root
packages=linux-image-cloud-amd64,tiny-initramfs,systemd-sysv,udev,libpam-systemd,dbus,dbus-user-session,sudo,iproute2
packages+=,e2fsprogs,procps,python3-cloudpickle,python3-msgpack,runc,crun,runsc,slirp4netns,uidmap
mmdebstrap --quiet --variant=apt --include="$packages" --dpkgopt=force-unsafe-io bookworm "$root"
cat >"$root/etc/systemd/system/test.service" <<'UNIT'
[Unit]
After=systemd-user-sessions.service systemd-logind.service
SuccessAction=poweroff-immediate
FailureAction=poweroff-immediate
[Service]
ExecStart=sh -c 'mkdir /opt/test && cd /opt/test && tar xf /dev/vdb && bash boot.sh; echo "exit status $$?"; sleep 1'
StandardOutput=tty
UNIT
ln -s ../test.service "$root/etc/systemd/system/multi-user.target.wants/"
ln -s /dev/null "$root/etc/systemd/system/serial-getty@ttyS0.service"
echo debian >"$root/etc/hostname"
echo '127.0.0.1 localhost debian' >"$root/etc/hosts"
echo 'nameserver 127.0.0.1' >"$root/etc/resolv.conf"
chroot "$root" mktirfs -o /initrd -m no -M no --include-modules=virtio_pci,virtio_blk "$(ls "$root/lib/modules")"
mv "$root/initrd" "$1/initrd"
mv "$root"/boot/vmlinuz-* "$1/kernel"
mkfs.ext4 -qF -d "$root" "$1/disk.new" 40G
mv "$1/disk.new" "$1/disk"
