#!/usr/bin/env bash
# packaged.sh CHECKOUT BINARY FOLDER...: turns new namespaces into a private copy of this machine, on which the package is
# installed, and keeps them until its input ends. The folders stay readable. packaged.py runs it.
set -euo pipefail
[[ $$ == 1 ]] || { echo "packaged.sh: it must be the first process of new namespaces" >&2 && exit 2; }
checkout=$1 binary=$2
shift 2
umask 022
ip link set lo up
mount -t tmpfs -o mode=755 run /run
cp "$binary" /run/yr

for number in $(seq $#); do
  mkdir -p "/run/kept/$number"
  mount --bind -o ro "${!number}" "/run/kept/$number"
done
for folder in /etc /usr /var; do
  mkdir -p /run/layers$folder/{upper,work}
  mount -t overlay copy -o "lowerdir=$folder,upperdir=/run/layers$folder/upper,workdir=/run/layers$folder/work" $folder
done
for folder in /tmp /dev/shm; do mount -t tmpfs scratch $folder; done
for folder in /root /home /srv; do mount -t tmpfs -o mode=755 empty $folder; done
for number in $(seq $#); do
  mkdir -p "${!number}"
  mount --bind "/run/kept/$number" "${!number}"
done

cd "$checkout"
rm -rf /etc/yuanrong /etc/apparmor.d /usr/lib/yr /var/{lib,log}/yuanrong*
mv /run/yr /usr/bin/yr
mkdir -p /usr/lib/yr/{python,java} /etc/yuanrong/certs /etc/company /srv/data/{open,private}
cp -r sdk/python/{yr,datasystem} /usr/lib/yr/python
cp VERSION /usr/lib/yr/python/yr/datasystem
[[ ! -d build/cpp/sdk ]] || cp -rL build/cpp/sdk /usr/lib/yr/cpp
[[ ! -f build/java/pom.xml ]] || cp build/java/*.jar /usr/lib/yr/java
install -m 600 packaging/service.env /etc/yuanrong
install -m 644 packaging/config.toml /etc/yuanrong
echo secret >/etc/yuanrong/certs/site.key
rm -f /etc/hosts /etc/resolv.conf
printf '127.0.0.1 localhost %s\n127.0.0.9 database.test\n' "$(uname -n)" >/etc/hosts
echo nameserver 127.0.0.1 >/etc/resolv.conf
sh packaging/postinstall.sh configure 0.5.0 >&2

echo ready
read -r _ || true
