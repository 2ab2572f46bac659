#!/usr/bin/env bash
# Prints the path of promtool. If there is none, it is unpacked from the distribution's package into build/tools;
# nothing is installed and no service starts. Exits with 3 where there is no apt.
set -euo pipefail
cd "$(dirname "$0")/.."

tool=$PWD/build/tools/bin/promtool
if [[ ! -x $tool ]]; then
  command -v promtool && exit
  command -v apt-get >/dev/null || { echo "promtool is needed: put it into PATH (it comes with Prometheus)" >&2; exit 3; }
  mkdir -p build/tools/bin
  work=$(mktemp -d "$PWD/build/promtool.XXXXXX")
  trap 'rm -rf "$work"' EXIT
  cd "$work"
  apt=(-qq -o APT::Sandbox::User="$(id -un)")
  # Debian 13 has it in a package of its own, Debian 12 in that of the server.
  download() { apt-get "${apt[@]}" download promtool 2>/dev/null || apt-get "${apt[@]}" download prometheus; } >&2
  if ! download; then # the machine's package lists are missing or old; private ones need no root
    mkdir -p lists/partial cache
    apt+=(-o Dir::State::Lists="$work/lists" -o Dir::Cache="$work/cache")
    apt-get "${apt[@]}" update >&2
    download
  fi
  dpkg-deb --fsys-tarfile ./*.deb | tar -x ./usr/bin/promtool
  mv usr/bin/promtool "$tool"
fi
echo "$tool"
