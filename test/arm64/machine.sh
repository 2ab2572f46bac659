#!/usr/bin/env bash
# test/arm64/machine.sh kernel | root DIR: writes a part of the arm64 machine that run.sh boots into the directory.
# Packages are only unpacked, so no arm64 program runs here.
set -euo pipefail
here=$(realpath "$(dirname "$0")")
out=$(realpath -m "$2")
mkdir -p "$out"
work=$(mktemp -d)
trap 'rm -rf --one-file-system "$work"' EXIT
chmod 755 "$work"

# Debian has no kernel with pages of 64 KiB, so this compiles a small one from Debian 11's source.
kernel() {
  mmdebstrap --quiet --variant=extract --include=linux-source-5.10 bullseye - |
    tar -xO ./usr/src/linux-source-5.10.tar.xz | tar -xJC "$work" --strip-components=1 --exclude='*/drivers/gpu/drm/*.[ch]'
  export ARCH=arm64 CROSS_COMPILE=aarch64-linux-gnu-
  make -sC "$work" KCONFIG_ALLCONFIG="$here/kernel.config" allnoconfig
  make -sC "$work" -j "$(nproc)" Image
  mv "$work/arch/arm64/boot/Image" "$out/kernel"
}

root() {
  local packages=base-files,bash,dash,coreutils,findutils,grep,sed,procps,curl,busybox,libstdc++6
  packages+=,python-is-python3,python3-cloudpickle,python3-msgpack
  mmdebstrap --quiet --variant=extract --architectures=arm64 --include="$packages" bookworm - |
    tar -xC "$work" --exclude='./dev/*' --exclude=./usr/share/{doc,locale,man}
  python3 -m pip install -q --disable-pip-version-check --no-compile --platform manylinux_2_28_aarch64 \
    --python-version 3.11 --only-binary :all: --target "$work/usr/lib/python3/dist-packages" numpy
  # Compiling would be slow in the guest, which reads only the bytecode of its own version of Python.
  "$here/../../build/tools/python3.11/bin/python" -m compileall -qq -x /tests/ "$work"/usr/lib/python3*
  echo 'root:x:0:0::/root:/bin/bash' >"$work/etc/passwd"
  echo '127.0.0.1 localhost arm64' >"$work/etc/hosts"
  : >"$work/etc/resolv.conf"
  (cd "$work" && find . | cpio --quiet -o -H newc -R 0:0) >"$out/root.new"
  mv "$out/root.new" "$out/root"
}

"$1"
