#!/usr/bin/env bash
# make demo: installs yr as a user would, starts a one-node cluster in build/demo, runs the Python examples on it,
# stops it, and shows that nothing is left. `scripts/demo.sh all` (make demo-all) installs the wheel with all SDKs
# from dist, and also runs the examples that need those. `scripts/demo.sh installed` uses the yr and Python in PATH.
set -euo pipefail
cd "$(dirname "$0")/.."

tour=${1:-python}
demo=build/demo
sessions=$demo/sessions
examples=examples/python

# Every process of this cluster inherits this mark; it is how we find out what is left at the end.
export YR_DEMO_MARK=$$
# Where `yr.init()` looks for a running cluster, instead of /tmp/yr_sessions.
export YR_MASTER_INFO_PATH=$PWD/$sessions/yr_current_master_info

heading() { printf '\n\033[1m== %s\033[0m\n' "$*"; }

# run COMMAND...: shows a command as one would type it, and runs it.
run() {
  local word line='$'
  for word in "$@"; do
    [[ $word =~ ^[A-Za-z0-9_./=-]+$ ]] && line+=" $word" || line+=" '$word'"
  done
  printf '\033[2m%s\033[0m\n' "$line"
  "$@"
}

# left_over: processes that carry the mark, but for this script.
left_over() {
  local environment pid
  for environment in /proc/[0-9]*/environ; do
    pid=${environment#/proc/} pid=${pid%/environ}
    [ "$pid" != $$ ] && [ "$pid" != "$BASHPID" ] || continue
    if grep -qz "^YR_DEMO_MARK=$$\$" "$environment" 2>/dev/null; then ps -o pid=,args= -p "$pid"; fi
  done
  return 0
}

stop() { yr stop --log-dir-prefix "$sessions" >/dev/null 2>&1 || true; }

install_yr() {
  local venv=$demo/venv package=(.)
  [ "$tour" != all ] || package=(dist/openyuanrong-*.whl)
  echo "Compiling yr, which takes about three minutes the first time."
  scripts/build.sh &
  rm -rf "$venv"
  python3 -m venv "$venv"
  "$venv/bin/pip" install -q --disable-pip-version-check numpy
  wait $!
  YR_WHEEL_CPP=no "$venv/bin/pip" install -q --disable-pip-version-check "${package[@]}"
  export PATH=$PWD/$venv/bin:$PATH
  hash -r
}

python_examples() {
  local example
  for example; do
    heading "$(sed -n '1s/^"""//p' "$examples/$example.py")"
    run python "$examples/$example.py"
  done
}

native_examples() {
  python_examples 09_devices

  heading "A Go program whose model is written in Python"
  run go run ./examples/go/detect

  heading "Programs in C++, built with the SDK in the wheel"
  sdk=$(python -c 'import yr; print(yr.__path__[0])')/cpp
  run cmake -S examples/cpp -B $demo/cpp -G Ninja --log-level=WARNING -DYR_SDK="$sdk" | sed '/^-- /d'
  run cmake --build $demo/cpp -- --quiet
  for example in counter resources pass_handle; do
    YR_LOG_LEVEL=WARN run $demo/cpp/$example --codePath=$demo/cpp/lib$example.so
  done

  heading "The same in Java"
  jar=build/java/yr-api-sdk-1.0.0.jar
  run javac -cp $jar -d $demo/java examples/java/*.java
  for example in Counter Resources Handle Functions; do
    run java -cp $jar:$demo/java ${example}Example
  done
}

heading "Install yr"
[ "$tour" = installed ] || install_yr
run yr version
run dscli --version

heading "Start a cluster of one node"
trap stop EXIT
rm -rf "$sessions"
start() {
  # What it says about adding nodes is long, and not for here.
  run yr start --master --edition 0.6 --log-dir-prefix "$sessions" --host 127.0.0.1 -s 'values.cpu_num=8000' \
    -s 'values.memory_num=8192' -s 'function_agent.args.custom_resources="{\"ssd\":1}"' | sed '/^To add a worker/,/command line\.$/d'
}
start

python_examples 01_tour 02_counter_resources 03_pass_handle 04_named_instance 05_streams 06_keys 07_generators 08_state \
  monte_carlo_pi word_count image_pipeline
[ "$tour" != all ] || native_examples

heading "A function behind a URL"
run yr deploy examples/services/hello.py:handler --name demo/hello --log-dir-prefix "$sessions"
url=http://$(yr status --log-dir-prefix "$sessions" | sed -n 's/^ *frontend: //p')/invocations/default/demo/hello/
run curl -fsS --noproxy 127.0.0.1 -w '\n' -d '{"name":"yuanrong"}' "$url"
run yr list services --log-dir-prefix "$sessions"

heading "A job"
run yr job submit --log-dir-prefix "$sessions" --working-dir $examples -- python 03_pass_handle.py

heading "Look at it"
run yr status --log-dir-prefix "$sessions"
run yr list instances --log-dir-prefix "$sessions"

heading "A task that survives a stop of the cluster"
run python $examples/durable_task.py --leave
run yr stop --log-dir-prefix "$sessions"
start
run python $examples/durable_task.py
run yr tasks list --log-dir-prefix "$sessions"

heading "Stop it"
run yr stop --log-dir-prefix "$sessions"
trap - EXIT
left=$(left_over; find "$sessions" -type s)
if [ -n "$left" ]; then
  printf 'left behind:\n%s\n' "$left" >&2
  exit 1
fi
echo "No process is left, so no shared memory either, and no socket. The logs are in $sessions/latest/logs."
