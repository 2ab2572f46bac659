#!/bin/sh
# Only a removal stops the node. After an upgrade, postinstall restarts it.
set -e
case $1 in
remove | 0) ;;
*) exit 0 ;;
esac

if [ -d /run/systemd/system ]; then
  systemctl disable --now --quiet yuanrong.service
fi
if [ -e /etc/apparmor.d/yr ]; then
  apparmor_parser --remove /etc/apparmor.d/yr || true
  rm /etc/apparmor.d/yr
fi
rm -f /usr/lib*/python3*/*-packages/yr.pth
find /usr/lib/yr/python -name __pycache__ -prune -exec rm -rf {} +
echo "yr: the data in /var/lib/yuanrong is kept"
