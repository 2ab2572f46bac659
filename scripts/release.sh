#!/usr/bin/env bash
# make release: writes the wheels, packages and archives of all platforms, and their SHA256SUMS, into dist.
# Nothing reaches dist unless everything was built.
set -euo pipefail
cd "$(dirname "$0")/.."
if [[ $(uname -sm) != "Linux x86_64" ]]; then
  echo "a release is built on x86-64 Linux; 'make wheel packages' builds for this machine" >&2
  exit 1
fi
umask 022
work=$(mktemp -d)
trap 'rm -rf "$work"' EXIT
out=$work/dist

# wheel DIRECTORY PROJECT
wheel() { .venv/bin/python -m pip wheel -q --disable-pip-version-check --no-deps --no-build-isolation -w "$@"; }

linux() {
  echo "release: ${YR_PLATFORM:-linux-amd64}"
  YR_WHEEL_CPP=yes wheel "$out" .
  YR_WHEEL_CPP=no wheel "$out/python-only" .
  scripts/packages.sh "$out" tar deb rpm
}

macos() {
  local name
  name=yr-$(<VERSION)-${YR_PLATFORM/amd64/x86_64}
  echo "release: $YR_PLATFORM"
  wheel "$out" .
  install -D "build/$YR_PLATFORM/yr" "$work/$name/bin/yr"
  ln -s yr "$work/$name/bin/yrcli"
  cp LICENSE "$work/$name"
  tar -C "$work" --owner=0 --group=0 -czf "$out/$name.tar.gz" "$name"
}

unset YR_PLATFORM YR_BIN YR_SDKS YR_CPP_BUILD_TYPE
scripts/setup.sh java
scripts/setup.sh arm64
scripts/java.sh package
linux
YR_PLATFORM=linux-arm64 linux
YR_PLATFORM=darwin-arm64 macos
YR_PLATFORM=darwin-amd64 macos
wheel "$out" ./sdk/python/alias
(cd "$out" && find . -type f -printf '%P\n' | LC_ALL=C sort | xargs sha256sum) >"$work/SHA256SUMS"
mkdir -p dist
cp -r "$out"/. "$work/SHA256SUMS" dist
cd dist
sha256sum --check SHA256SUMS
