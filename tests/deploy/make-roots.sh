#!/bin/bash
# Makes the file systems of `make deploy-test` in the folder $1. Needs root and Debian's packages.
#   tools/     Debian 13 with Docker, containerd and systemd-nspawn: the root of each sandbox
#   machine/   Debian 12 with systemd: the machine that installs the .deb
#   base.tar   Debian 12, in place of the image debian:bookworm-slim
set -euo pipefail
cd "$1"

# Installs packages in a root, without starting their services.
install_in() {
  local root=$1; shift
  printf '#!/bin/sh\nexit 101\n' >"$root/usr/sbin/policy-rc.d"; chmod +x "$root/usr/sbin/policy-rc.d"
  cp /etc/hosts /etc/resolv.conf "$root/etc/"
  # shellcheck disable=SC2016
  unshare --mount --pid --fork --uts --ipc sh -c 'mount -t proc -o ro proc "$0/proc"; exec chroot "$0" "$@"' "$root" \
    env -i PATH=/usr/sbin:/usr/bin:/sbin:/bin DEBIAN_FRONTEND=noninteractive \
    apt-get install -y -qq --no-install-recommends -o Dpkg::Options::=--force-unsafe-io "$@" >/dev/null
  rm "$root/usr/sbin/policy-rc.d"; : >"$root/etc/hosts"; : >"$root/etc/resolv.conf"
}

unshare --mount debootstrap --variant=minbase trixie tools >/dev/null
install_in tools containerd runc containernetworking-plugins iptables conntrack iproute2 catatonit procps \
  ca-certificates openssl curl python3 systemd-container docker.io docker-cli docker-buildx docker-compose

unshare --mount debootstrap --variant=minbase bookworm base >/dev/null
rm -f {base,tools}/var/cache/apt/archives/*.deb
cp -a base machine
install_in machine systemd systemd-sysv dbus ca-certificates

# The Dockerfile's apt-get finds its packages in the image itself, because a sandbox has no network.
install_in base --download-only ca-certificates libstdc++6
mkdir base/var/local/debs
mv base/var/cache/apt/archives/*.deb base/var/local/debs
(cd base/var/local/debs && dpkg-scanpackages . >Packages)
echo 'deb [trusted=yes] file:/var/local/debs ./' >base/etc/apt/sources.list
rm -rf base/var/lib/apt/lists/* base/var/cache/apt/*.bin base/usr/share/{doc,man,locale,info}/*
tar -C base -cf base.tar .
rm -rf base
