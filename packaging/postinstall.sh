#!/bin/sh
# dpkg passes "configure" and the previous version; rpm passes the number of installed versions.
set -e
case "$1:${2:-}" in
configure: | 1:) first=yes ;;
*) first= ;;
esac

getent group yuanrong >/dev/null || groupadd --system yuanrong
getent passwd yuanrong >/dev/null ||
  useradd --system --gid yuanrong --home-dir /var/lib/yuanrong --shell /usr/sbin/nologin yuanrong
# Containers run as subordinate IDs of that user, and useradd gives none to a system account.
if [ -e /etc/subuid ] && [ -e /etc/subgid ] && ! grep -q '^yuanrong:' /etc/subuid; then
  free=100000
  for file in /etc/subuid /etc/subgid; do
    while IFS=: read -r _ start count; do
      case $start:$count in *[!0-9:]* | :* | *:) continue ;; esac
      [ $((start + count)) -le "$free" ] || free=$((start + count))
    done <"$file"
  done
  usermod --add-subuids "$free-$((free + 65535))" --add-subgids "$free-$((free + 65535))" yuanrong ||
    echo "yr: the user yuanrong got no IDs for containers; see yr doctor." >&2
fi
# AppArmor before 4.0 does not need the profile, and cannot parse it.
if [ -e /etc/apparmor.d/abi/4.0 ]; then
  [ -e /etc/apparmor.d/yr ] || install -m 644 /usr/share/yr/apparmor /etc/apparmor.d/yr
  apparmor_parser --replace /etc/apparmor.d/yr || echo "yr: the AppArmor profile was not loaded; see yr doctor." >&2
fi
# These belong to no package, so that removing yr keeps the data.
[ -d /var/lib/yuanrong ] || install -d -o yuanrong -g yuanrong -m 700 /var/lib/yuanrong
[ -d /var/log/yuanrong ] || install -d -o yuanrong -g yuanrong -m 755 /var/log/yuanrong

# Landlock lets tenants read all of /etc or only single entries, which they lose when DHCP or useradd replaces one. So the
# settings and their secrets lie outside /etc, and a link keeps their paths. A move would break mounts and relative links.
settings=/var/lib/yuanrong-config
if [ -d /etc/yuanrong ] && [ ! -L /etc/yuanrong ] && ! grep -q ' /etc/yuanrong[ /]' /proc/self/mounts &&
  [ -z "$(find /etc/yuanrong -lname '*../*')" ]; then
  [ -d $settings ] || mkdir -m 700 $settings
  cp -a --remove-destination /etc/yuanrong/. $settings
  sync -f $settings
  rm -r /etc/yuanrong
  [ -n "$first" ] || echo "yr: /etc/yuanrong is now a link to $settings. Add that folder to your backups of /etc." >&2
fi
[ -e /etc/yuanrong ] || [ ! -d $settings ] || ln -s ..$settings /etc/yuanrong

# Where the system's Python looks for packages depends on the distribution and the version.
site=$(/usr/bin/python3 -Ic 'import os, site; print(next(p for p in site.getsitepackages() if "/local/" not in p and os.path.isdir(p)))')
echo /usr/lib/yr/python >"$site/yr.pth"
chmod 644 "$site/yr.pth"
/usr/bin/python3 -Im compileall -q /usr/lib/yr/python

# An upgrade does not add the edition, so the node keeps its defaults.
if [ -n "$first" ]; then
  if [ ! -e /etc/yuanrong/config.toml ]; then
    install -m 644 /usr/share/yr/config.toml /etc/yuanrong/config.toml
  elif ! grep -qi '^[^#]*edition *=' /etc/yuanrong/config.toml; then
    echo "yr: /etc/yuanrong/config.toml was kept. For TLS and the other recommended defaults, add edition = \"0.6\" to its [values] before the first start." >&2
  fi
  echo "yr: to run a node, check /etc/yuanrong/service.env, then: systemctl enable --now yuanrong"
fi

if [ -d /run/systemd/system ]; then
  systemctl daemon-reload
  systemctl try-restart yuanrong.service
fi
