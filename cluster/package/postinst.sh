#!/bin/sh
# Neither starts nor restarts the node: a cluster is upgraded one node at a time.
set -eu
[ "$1" = configure ] || exit 0
root=${DPKG_ROOT:-}

install -d -m 0755 "$root/etc/quorate"
install -d -m 0700 "$root/etc/quorate/providers"
systemd-sysusers ${root:+"--root=$root"} quorate.conf
# Not a conffile, so that an upgrade never asks about the operator's file.
[ -e "$root/etc/quorate/node.toml" ] || install -m 0644 "$root/usr/share/quorate/node.toml" "$root/etc/quorate"
if [ -z "$root" ] && [ -d /run/systemd/system ]; then systemctl daemon-reload; fi

if [ -n "${2:-}" ]; then
  echo "A running node keeps its version until: systemctl restart quorate (one node at a time)"
else
  echo "Edit /etc/quorate/node.toml, and then: systemctl enable --now quorate"
fi
