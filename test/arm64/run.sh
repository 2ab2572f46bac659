#!/usr/bin/env bash
# make test-arm64: cross-builds the wheel and some tests, and runs init.sh on an emulated arm64 machine with Linux 5.10
# and pages of 64 KiB. The guest has no network card and no disk. YR_WHEEL_CPP=no leaves out C++.
set -euo pipefail
cd "$(dirname "$0")/../.."
work=$(mktemp -d)
trap 'rm -rf "$work"' EXIT
machine=build/arm64-machine
files=$work/root/opt/test
pip=(.venv/bin/python -m pip -q --disable-pip-version-check)

for part in kernel root; do
  [[ $machine/$part -nt test/arm64/machine.sh && $machine/$part -nt test/arm64/kernel.config ]] && continue
  echo "Building $machine/$part, which takes some minutes."
  test/arm64/machine.sh $part $machine
done

export YR_WHEEL_CPP=${YR_WHEEL_CPP:-yes}
YR_PLATFORM=linux-arm64 "${pip[@]}" wheel --no-deps --no-build-isolation -w "$work" .
"${pip[@]}" install --no-deps --platform=manylinux{2014,_2_31}_aarch64 --target "$files/site" "$work"/*.whl
sed -i '1s|^#!.*python.*|#!/usr/bin/python|' "$files/site/bin/dscli" # pip has named the host's Python
CGO_ENABLED=0 GOARCH=arm64 go test -c -vet=off -trimpath -o "$files/" ./store ./pkg/kernel

if [[ $YR_WHEEL_CPP == yes ]]; then
  cxx=(build/tools/gcc-arm64/g++ -std=c++17 -fPIC -pthread -I"$files/site/yr/cpp/include" -L"$files/site/yr/cpp/lib")
  "${cxx[@]}" -c examples/cpp/counter.cpp -o "$work/counter.o"
  "${cxx[@]}" "$work/counter.o" -lyr-api -Wl,-rpath,'$ORIGIN/site/yr/cpp/lib' -o "$files/counter"
  "${cxx[@]}" "$work/counter.o" -lyr-api -shared -o "$files/libcounter.so"
fi

cp -r --parents scripts/demo.sh examples/{python,services} test/kernels/memory.py "$files"
cp test/arm64/init.sh "$work/root/init"
(cat $machine/root && cd "$work/root" && find . | cpio --quiet -o -H newc -R 0:0) >"$work/initrd"
# With -icount, the guest's clock counts instructions, so a slow or busy host causes no timeouts there.
timeout 3600 qemu-system-aarch64 -machine virt -cpu cortex-a72 -m 8G -icount shift=0,sleep=off -nic none \
  -display none -serial stdio -no-reboot -kernel $machine/kernel -initrd "$work/initrd" \
  -append "quiet panic=-1 NOW=$(date +%s)" </dev/null | tee "$work/log"
grep -q '^exit status 0' "$work/log"
