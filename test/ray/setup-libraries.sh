#!/usr/bin/env bash
# test/ray/setup-libraries.sh RAY_VERSION...: installs what Ray's libraries need into build/tools/ray-libraries, and each
# release of Ray into a folder of its own there. The first release decides the dependencies. torch is build/tools/ml's.
set -euo pipefail
cd "$(dirname "$0")/../.."
target=$(realpath -m build/tools/ray-libraries)
pip=("$target/bin/python" -m pip -q --disable-pip-version-check)
# Their declared dependencies conflict with Ray's, so requirements-libraries.txt lists those that the tests reach.
without_dependencies=(smallpond==0.15.0 verl==0.9.1)

specs="$* ${without_dependencies[*]} $(<test/ray/requirements-libraries.txt)"
if [[ -f $target/specs && $(<"$target/specs") == "$specs" ]]; then
  exit 0
fi
echo "setup: installing Ray $*, Fugue, smallpond and verl into build/tools"
rm -rf "$target"
build/tools/ml/bin/python -m venv --system-site-packages "$target"
"${pip[@]}" install -r test/ray/requirements-libraries.txt "ray[default,data,rllib,serve,train,tune]==$1"
"${pip[@]}" uninstall -y ray
"${pip[@]}" install --no-deps "${without_dependencies[@]}"
for version; do
  "${pip[@]}" install --no-deps --target "$target/ray-${version%.*}" "ray==$version"
done
"${pip[@]}" install --no-deps --target "$target/ray-2.53" 'protobuf<7' # its Serve reads an attribute that 7 has removed
echo "$specs" >"$target/specs"
