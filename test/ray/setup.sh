#!/usr/bin/env bash
# test/ray/setup.sh RAY_VERSION: installs the frameworks and their test suites into build/tools/ray-suites.
# Ray itself goes into a folder beside them, so that the same interpreter runs with and without Ray.
# Daft's packages have no tests, so those come from its Git repository, or from a copy at DAFT_REPOSITORY.
set -euo pipefail
cd "$(dirname "$0")/../.."
ray=$1
suites=$(realpath -m build/tools/ray-suites)
pip=("$suites/bin/python" -m pip -q --disable-pip-version-check)
version_of() { sed -n "s/^$1==//p" test/ray/requirements.txt; }

specs="$ray $(<test/ray/requirements.txt)"
if [[ -f $suites/specs && $(<"$suites/specs") == "$specs" ]]; then
  exit 0
fi
echo "setup: installing Modin, Daft, Prefect and Ray into build/tools"
rm -rf "$suites"
python3 -m venv "$suites"
"${pip[@]}" install -r test/ray/requirements.txt "ray[default,tune,data,train]==$ray"
"${pip[@]}" uninstall -y ray
"${pip[@]}" install --no-deps --target "$suites/ray-wheel" "ray==$ray"

mkdir "$suites/prefect"
"${pip[@]}" download --no-deps --no-binary prefect-ray --dest "$suites" "prefect-ray==$(version_of prefect-ray)"
tar -xf "$suites"/prefect_ray-*.tar.gz -C "$suites/prefect" --strip-components 1 --wildcards '*/tests' '*/pyproject.toml'

git clone -q --depth 1 --no-checkout --branch "v$(version_of daft)" \
  "${DAFT_REPOSITORY:-https://github.com/Eventual-Inc/Daft}" "$suites/daft"
git -C "$suites/daft" checkout -q HEAD -- 'tests/*.py' pyproject.toml
echo "$specs" >"$suites/specs"
