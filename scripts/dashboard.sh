#!/usr/bin/env bash
# The dashboard's page. Its bundle, gateway/dashboard/static, is committed so that building yr needs no Node.js.
#
#   scripts/dashboard.sh build            make the bundle from gateway/dashboard/web
#   scripts/dashboard.sh format           fix the layout of the source
#   scripts/dashboard.sh lint             check types and style, and that the bundle is up to date
#   scripts/dashboard.sh test [ARGS...]   run test/dashboard against build/yr in Chromium; ARGS go to pytest
set -euo pipefail
cd "$(dirname "$0")/.."
root=$PWD
static=$root/gateway/dashboard/static

enter_web() {
  scripts/setup.sh dashboard
  cd gateway/dashboard/web
  PATH=$PWD/node_modules/.bin:$PATH
}

# bundle DIRECTORY. Preact is part of the bundle, so its licence is too.
bundle() {
  rm -rf "$1"
  esbuild src/main.tsx src/style.css --bundle --minify --format=esm --target=es2023 --log-level=warning --outdir="$1" \
    --banner:js="/*! Includes Preact. $(<node_modules/preact/LICENSE) */"
  cp src/index.html src/icon.svg "$1"
}

case ${1:-} in
  build)
    enter_web
    bundle "$static"
    ;;
  format)
    enter_web
    biome check --write
    ;;
  lint)
    enter_web
    tsc
    biome check --error-on-warnings
    bundle "$root/build/dashboard"
    diff -rq "$root/build/dashboard" "$static" || { echo "the bundle is out of date; run scripts/dashboard.sh build" >&2; exit 1; }
    ;;
  test)
    scripts/setup.sh browser
    exec .venv/bin/python -m pytest -q test/dashboard "${@:2}"
    ;;
  *)
    echo "usage: scripts/dashboard.sh build|format|lint|test" >&2
    exit 2
    ;;
esac
