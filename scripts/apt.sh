#!/usr/bin/env bash
# scripts/apt.sh ARGUMENT...: runs apt-get as root, and prints only its errors. It waits while another program holds
# apt's locks, as automatic updates do on a new machine. apt's own DPkg::Lock::Timeout does not cover `update`.
# YR_APT_WAIT is the longest wait in seconds.
set -euo pipefail

limit=${YR_APT_WAIT:-1800}
as_root=()
[ "$(id -u)" = 0 ] || as_root=(sudo -n)

waiting=
until errors=$("${as_root[@]}" env LC_ALL=C DEBIAN_FRONTEND=noninteractive apt-get "$@" 2>&1 >/dev/null); do
  if ! holder=$(grep -m 1 'Could not get lock' <<<"$errors"); then
    echo "$errors" >&2
    exit 1
  fi
  if ((SECONDS >= limit)); then
    echo "setup: another program is still installing packages after $limit s (${holder#E: })." \
      "Try again when it has ended." >&2
    exit 1
  fi
  [ -n "$waiting" ] || echo "setup: waiting up to $limit s for another program that installs packages (${holder#E: })"
  waiting=yes
  sleep 1
done
[ -z "$errors" ] || echo "$errors" >&2
