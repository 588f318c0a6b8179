#!/bin/sh
set -eu
if [ -z "${DPKG_ROOT:-}" ] && [ -d /run/systemd/system ]; then systemctl daemon-reload; fi
if [ "$1" = purge ]; then echo "/etc/quorate and /var/lib/quorate are kept: they may hold the only copy of your keys and spend."; fi
