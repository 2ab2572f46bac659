#!/usr/bin/env bash
# scripts/packages.sh DIRECTORY KIND...: writes packages of this checkout into the directory.
#   tar        the binary and the SDKs for C++ and Java
#   deb, rpm   those, the SDK for Python and a systemd service
#   image      Debian with the deb, as an OCI archive; name it after deb
# YR_SDKS=no leaves the SDKs for C++ and Java out of the deb, the rpm and the image.
# YR_BIN is a binary to use instead of building one. YR_RELEASE orders packages of one version; by default it counts the commits.
# YR_PLATFORM=linux-arm64 cross-builds all but the image.
set -euo pipefail
out=$(realpath -m "${1:?name a directory, and kinds of packages}")
shift
cd "$(dirname "$0")/.."
export PATH=$PWD/build/tools/bin:$PATH
umask 022
stage=$(mktemp -d)
trap 'rm -rf "$stage"' EXIT
usr=$stage/usr
version=$(<VERSION)
release=${YR_RELEASE:-$(git rev-list --count HEAD)}
arch=$(go env GOARCH) machine=$(uname -m)
case ${YR_PLATFORM:-} in
'') ;;
linux-arm64) arch=arm64 machine=aarch64 ;;
*) echo "packages.sh: it cross-builds only for linux-arm64, not for $YR_PLATFORM; unset YR_PLATFORM" >&2 && exit 2 ;;
esac
name=yr-$version-linux-$machine

programs() {
  [[ -n ${YR_BIN:-} ]] || scripts/build.sh
  install -D "${YR_BIN:-build/${YR_PLATFORM:-.}/yr}" "$usr/bin/yr"
  for other in yrcli dscli dsbench datasystem_worker datasystem_coordinator; do ln -s yr "$usr/bin/$other"; done
}

native_sdks() {
  scripts/cpp.sh install "$usr/lib/yr/cpp"
  [[ ! -f build/java/pom.xml ]] || scripts/java.sh copy "$usr/lib/yr/java" # if the Java SDK was built here
  mkdir "$usr"/lib/{cmake,pkgconfig}
  for config in "$usr"/lib/yr/cpp/lib/cmake/*; do ln -sr "$config" "$usr/lib/cmake"; done
  sed '/^prefix=/s|/\.\.$|/yr/cpp|' "$usr/lib/yr/cpp/lib/pkgconfig/yr.pc" >"$usr/lib/pkgconfig/yr.pc"
}

python_sdk() {
  mkdir -p "$usr/lib/yr/python"
  git -C sdk/python ls-files -z yr datasystem | tar -C sdk/python --null -cT - | tar -xC "$usr/lib/yr/python"
  cp VERSION configs/datasystem/*.json "$usr/lib/yr/python/yr/datasystem"
}

manuals() {
  local yr=$usr/bin/yr
  if [[ -n ${YR_PLATFORM:-} ]]; then # the packaged binary cannot run here
    YR_PLATFORM='' scripts/build.sh
    yr=build/yr
  fi
  mkdir -p "$usr"/share/{man/man1,doc/yr,bash-completion/completions,zsh/site-functions,fish/vendor_completions.d}
  CGO_ENABLED=0 go run -trimpath ./packaging/manpages "$version" "$usr/share/man/man1"
  gzip -n "$usr"/share/man/man1/*
  cp configs/config.toml "$usr/share/doc/yr"
  cp LICENSE "$usr/share/doc/yr/copyright"
  "$yr" completion bash >"$usr/share/bash-completion/completions/yr"
  "$yr" completion zsh >"$usr/share/zsh/site-functions/_yr"
  "$yr" completion fish >"$usr/share/fish/vendor_completions.d/yr.fish"
}

archive() {
  cp -al "$usr" "$stage/$name"
  mkdir -p "$stage/$name/runtime/sdk"
  ln -s ../../lib/yr/cpp "$stage/$name/runtime/sdk/cpp" # where projects for openYuanrong's archive look
  [[ ! -d $stage/$name/lib/yr/java ]] || ln -s ../../lib/yr/java "$stage/$name/runtime/sdk/java"
  tar -C "$stage" --owner=0 --group=0 -I 'gzip -4' -cf "$out/$name.tar.gz" "$name"
}

system_package() {
  local glibc=2.17 gcc=8
  scripts/setup.sh packages
  if [[ -d $usr/lib/yr/cpp ]]; then
    glibc=$(objdump -p "$usr"/lib/yr/cpp/{bin/*,lib/lib{yr-*,datasystem,functionsdk}.so} | sed -n 's/.* GLIBC_2/2/p' | sort -V | tail -n 1)
    gcc=$(readelf -p .comment "$usr/lib/yr/cpp/bin/runtime" | sed -n 's/.*GCC: ([^)]*) \([0-9]*\).*/\1/p' | sort -n | tail -n 1)
  fi
  ln -sf "$PWD"/{packaging,configs} "$stage"
  (cd "$stage" && VERSION=$version RELEASE=$release ARCH=$arch GLIBC=$glibc GCC=$gcc nfpm package -f packaging/nfpm.yaml -p "$1" -t "$out" >/dev/null)
}

image() {
  local deb=$out/yr_$version-${release}_$arch.deb tag=$stage/oci:$version
  [[ -z ${YR_PLATFORM:-} ]] || { echo "packages.sh: build the image on a machine of its architecture" >&2 && exit 2; }
  scripts/setup.sh image
  # The user has a fixed number, which volumes and the Helm chart rely on.
  # shellcheck disable=SC2016 # mmdebstrap passes the root to its hooks
  mmdebstrap --quiet --variant=apt --include=ca-certificates,passwd,python3-cloudpickle,python3-msgpack,python3-venv,python-is-python3,tini,tzdata \
    --include=e2fsprogs,mount,runc,slirp4netns \
    --customize-hook='chroot "$1" useradd --uid 10001 --user-group --home-dir /var/lib/yuanrong --shell /usr/sbin/nologin yuanrong' \
    --customize-hook="upload '$deb' /yr.deb" \
    --customize-hook='chroot "$1" dpkg -i /yr.deb >/dev/null && rm "$1"/yr.deb "$1"/etc/resolv.conf "$1"/etc/hostname' \
    --customize-hook="upload '$PWD/packaging/image.toml' /var/lib/yuanrong-config/config.toml" \
    --customize-hook='chmod 644 "$1"/var/lib/yuanrong-config/config.toml' \
    bookworm "$stage/root.tar"
  umoci init --layout "$stage/oci"
  umoci new --image "$tag"
  umoci raw add-layer --image "$tag" "$stage/root.tar"
  local config=(--config.user=10001:10001 --config.volume=/var/lib/yuanrong --config.env=HOME=/var/lib/yuanrong)
  config+=(--config.env=PATH=/usr/local/sbin:/usr/local/bin:/usr/sbin:/usr/bin --config.label="org.opencontainers.image.version=$version")
  for word in tini -- yr; do config+=("--config.entrypoint=$word"); done
  for word in start --master --block true --log-to-stdout -o json --log-dir-prefix /var/log/yuanrong --state-dir /var/lib/yuanrong; do config+=("--config.cmd=$word"); done
  for port in 8888 9080 22770 22773 31182 31501; do config+=("--config.exposedports=$port/tcp"); done
  umoci config --image "$tag" "${config[@]}"
  umoci gc --layout "$stage/oci"
  tar -C "$stage/oci" --owner=0 --group=0 -cf "$out/$name.oci.tar" .
}

mkdir -p "$out"
programs
[[ ${YR_SDKS:-} == no ]] || native_sdks
python_sdk
manuals
for kind; do
  case $kind in
  tar) archive ;;
  deb | rpm) system_package "$kind" ;;
  image) image ;;
  *) echo "packages.sh: $kind is none of tar, deb, rpm and image" >&2 && exit 2 ;;
  esac
done
