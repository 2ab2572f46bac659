#!/usr/bin/env bash
# The C++ SDK: scripts/cpp.sh COMMAND
#   build [TARGET...]   into build/cpp; build/cpp/sdk has the installed layout. YR_CPP_BUILD_TYPE=None does not optimise
#   install DIRECTORY   a copy of the SDK that can be moved anywhere
#   test                the unit tests, against nodes of $YR_BIN or build/yr
#   sanitize [KIND...]  the core's under the sanitizers: address,undefined and thread
#   fuzz [SECONDS]      the decoders under libFuzzer; needs clang
#   lint | format
# With YR_PLATFORM=linux-arm64, build and install cross-compile in build/linux-arm64/cpp.
set -euo pipefail
caller=$PWD
cd "$(dirname "$0")/.."
out=build/${YR_PLATFORM:+$YR_PLATFORM/}cpp
# Checkouts share ccache's results, although each has its own path and its own copy of the compiler.
export CCACHE_BASEDIR=$PWD CCACHE_NOHASHDIR=1 CCACHE_COMPILERCHECK=content

# configure DIRECTORY OPTION...: runs CMake unless it has run with these options.
configure() {
  local dir=$1
  shift
  ! command -v ccache >/dev/null || set -- "$@" -DCMAKE_CXX_COMPILER_LAUNCHER=ccache
  # Warnings are errors with the compilers that the project is checked with: every other has its own.
  case $("${CXX:-c++}" -dumpversion) in 8.5.0 | 16*) set -- "$@" -DYR_WERROR=ON ;; esac
  set -- "$@" -DCMAKE_CXX_COMPILER="${CXX:-c++}"
  [[ -f $dir/options && $(<"$dir/options") == "$*" ]] && return
  rm -rf "$dir"/{CMakeCache.txt,options} # CMake drops the other options when the compiler changes
  ! command -v ninja >/dev/null || export CMAKE_GENERATOR=Ninja
  cmake -S sdk/cpp -B "$dir" "$@" >/dev/null
  echo "$*" >"$dir/options"
}

# compile DIRECTORY TARGET...: silent unless it fails.
compile() {
  cmake --build "$1" -j "$(nproc)" --target "${@:2}" >"$1/log" 2>&1 && return
  grep -v '^\[' "$1/log" >&2
  return 1
}

# Suites that run side by side all begin with this, hence the lock.
build() {
  local cross=()
  mkdir -p "$out"
  (
    flock 9
    if [[ ${YR_PLATFORM:-} == linux-arm64 ]]; then
      scripts/setup.sh arm64
      export CC=$PWD/build/tools/gcc-arm64/gcc CXX=$PWD/build/tools/gcc-arm64/g++
      cross=(-DCMAKE_SYSTEM_NAME=Linux -DCMAKE_SYSTEM_PROCESSOR=aarch64)
    elif [[ -n ${YR_PLATFORM:-} ]]; then
      echo "cpp.sh: the SDK cross-compiles only for linux-arm64, not for $YR_PLATFORM; unset YR_PLATFORM" >&2
      exit 2
    elif [[ -z ${CXX:-} && -f build/tools/gcc/specs ]]; then # from scripts/setup.sh; its output runs on old systems
      prefix=$PWD/build/tools/gcc/bin/$(uname -m)-conda-linux-gnu
      export CC=$prefix-gcc CXX=$prefix-g++
    fi
    configure "$out" -DCMAKE_BUILD_TYPE="${YR_CPP_BUILD_TYPE:-Release}" "${cross[@]}"
    compile "$out" "${@:-all}"
  ) 9>"$out/lock"
}

copy_sdk() {
  build
  mkdir -p "$1"
  cp -RL --remove-destination "$out/sdk/." "$1"
}

run_tests() {
  PATH=$PWD/.venv/bin:$PATH ctest --test-dir "$1" --verbose --no-tests=error
}

sanitize() {
  (($#)) || set -- thread address,undefined
  for kind; do
    local dir=build/cpp-${kind%%,*}
    configure "$dir" -DCMAKE_BUILD_TYPE=None -DYR_CORE_ONLY=ON -DYR_SANITIZE="$kind"
    compile "$dir" tests
    # Reports go to files, so that those of workers count too.
    rm -f "$dir"/report.*
    local log=log_path=$PWD/$dir/report status=0
    ASAN_OPTIONS=$log UBSAN_OPTIONS=$log TSAN_OPTIONS=$log run_tests "$dir" || status=$?
    ! grep -hs -B200 SUMMARY "$dir"/report.* || status=1
    ((status == 0))
  done
}

fuzz() {
  local dir=build/cpp-fuzz
  CC=clang CXX=clang++ configure $dir -DYR_CORE_ONLY=ON -DYR_SANITIZE=fuzzer-no-link,address,undefined
  compile $dir core-fuzz
  mkdir -p $dir/corpus
  sed -n 's/.*"hex": "\(.*\)".*/\U\1/p' testdata/wire/*.json | cat -n | while read -r number hex; do
    basenc -d --base16 <<<"$hex" >"$dir/corpus/vector-$number"
  done
  $dir/core/core-fuzz -max_total_time="$1" -verbosity=0 -print_final_stats=1 -artifact_prefix=$dir/ $dir/corpus
}

sources() {
  git ls-files -z --cached --others --exclude-standard '*.c' '*.cpp' '*.h' ':!configs'
}

absolute() { (cd "$caller" && realpath -m "$1"); }

case ${1:-} in
build) build "${@:2}" ;;
install)
  target=$(absolute "${2:?name a directory}")
  copy_sdk "$target"
  ;;
test)
  build tests
  run_tests build/cpp
  ;;
sanitize) "$@" ;;
fuzz) fuzz "${2:-20}" ;;
lint) sources | xargs -0 clang-format --dry-run -Werror ;;
format) sources | xargs -0 clang-format -i ;;
*)
  sed -n '2,9s/^# //p' "$0" >&2
  exit 2
  ;;
esac
