#!/bin/bash
# Boots the Debian in /var/lib/machine under systemd-nspawn. Afterwards, `machine COMMAND…` runs a command in it.
set -euo pipefail
[ -d /share/inside ] || { echo "$0 must run in a sandbox" >&2; exit 1; }
# This is the cgroup tree of the sandbox's own namespace.
umount -R /sys/fs/cgroup; mount -t cgroup2 cgroup2 /sys/fs/cgroup
SYSTEMD_NSPAWN_UNIFIED_HIERARCHY=1 setsid systemd-nspawn --boot --directory /var/lib/machine --register=no --keep-unit \
  --console=passive --resolv-conf=off --bind-ro /share >/var/lib/nspawn.log 2>&1 </dev/null &
outer=$!
echo $outer >/run/nspawn.pid
for _ in $(seq 120); do pid=$(pgrep -P $outer -x systemd) && break; sleep .5; done
printf '#!/bin/sh\nexec nsenter -t %s -m -p -u -i "$@"\n' "$pid" >/usr/local/bin/machine
chmod +x /usr/local/bin/machine
