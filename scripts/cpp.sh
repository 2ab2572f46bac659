#!/usr/bin/env bash
# The C++ SDK: scripts/cpp.sh build [TARGET...] | test | lint | format
# It is built in build/cpp, with the installed layout in build/cpp/sdk. YR_CPP_BUILD_TYPE=None does not optimise.
set -euo pipefail
cd "$(dirname "$0")/.."

# configure DIRECTORY OPTION...: runs CMake unless it has run with these options.
configure() {
  local dir=$1
  shift
  if command -v ccache >/dev/null; then
    export CCACHE_BASEDIR=$PWD
    set -- "$@" -DCMAKE_CXX_COMPILER_LAUNCHER=ccache
  fi
  [[ -f $dir/options && $(<"$dir/options") == "$*" ]] && return
  cmake -S sdk/cpp -B "$dir" -G Ninja -DYR_TESTS=ON -DYR_WERROR=ON "$@" >/dev/null
  echo "$*" >"$dir/options"
}

# Suites that run side by side all begin with this, hence the lock.
build() {
  mkdir -p build/cpp
  (
    flock 9
    configure build/cpp -DCMAKE_BUILD_TYPE="${YR_CPP_BUILD_TYPE:-Release}"
    ninja -C build/cpp -j "$(nproc)" --quiet "$@"
  ) 9>build/cpp/lock
}

sources() {
  git ls-files -z --cached --others --exclude-standard '*.c' '*.cpp' '*.h' ':!configs'
}

case ${1:-} in
build) build "${@:2}" ;;
test)
  build all tests
  ctest --test-dir build/cpp --output-on-failure
  ;;
lint) sources | xargs -0 clang-format --dry-run -Werror ;;
format) sources | xargs -0 clang-format -i ;;
*)
  sed -n '2s/^# //p' "$0" >&2
  exit 2
  ;;
esac
