#!/bin/bash
# A throw-away host with a root, namespaces and child cgroups of its own. It has no route out, and the real host's sysctls
# are read-only in it.
#   sandbox.sh STATE up [user]   "user" adds a user namespace, which the kubelet's rootless mode needs
#   sandbox.sh STATE in COMMAND…
#   sandbox.sh STATE down
# STATE is a folder for the sandbox's files. Its links `tools`, `k8s` and `share` lead to the root, /opt/k8s and /share.
set -euo pipefail
state=$1 verb=$2; shift 2

enter_cgroups() { while read -r group; do echo $$ >"$group/cgroup.procs"; done <"$state/cgroups"; }

create_cgroups() {
  while IFS=: read -r _ controller path; do
    controller=${controller#name=}
    parent=/sys/fs/cgroup/${controller:-unified}${path%/}
    group=$parent/quorate-sandbox-$$
    mkdir "$group"; echo "$group" >>"$state/cgroups"
    if [ "$controller" = cpuset ]; then for file in cpus mems; do cat "$parent/cpuset.$file" >"$group/cpuset.$file"; done; fi
    if [ "$controller" = memory ]; then echo 6G >"$group/memory.limit_in_bytes"; fi
  done </proc/self/cgroup
}

mount_root() {
  mount -t overlay overlay -o "lowerdir=$state/tools,upperdir=$state/upper,workdir=$state/work,userxattr" "$root"
  mkdir -p "$root"/{share,old,opt/k8s}
  mount --bind "$state/share" "$root/share"
  mount --bind "$state/k8s" "$root/opt/k8s"
  mount --bind "$state/var" "$root/var/lib"
  mount -t tmpfs tmpfs "$root/run"
  # Only the settings of the sandbox's own network stay writable.
  mount -t proc proc "$root/proc"
  mount --bind "$root/proc/sys/net" "$root/proc/sys/net"
  mount --rbind "$root/proc/sys" "$root/proc/sys"
  mount -o remount,bind,ro "$root/proc/sys"
  mount -t sysfs -o ro sysfs "$root/sys"
}

mount_cgroups() {
  local groups=$root/sys/fs/cgroup
  mount -t tmpfs tmpfs "$groups"
  for controller in cpu cpuacct cpuset memory devices freezer blkio pids; do
    mkdir "$groups/$controller"; mount -t cgroup -o $controller cgroup "$groups/$controller"
  done
  mkdir "$groups"/{systemd,unified}
  mount -t cgroup -o none,name=systemd cgroup "$groups/systemd"
  mount --bind "$(grep /unified/ "$state/cgroups")" "$groups/unified"
}

mount_devices() {
  local dev=$root/dev
  mount -t tmpfs -o mode=755 tmpfs "$dev"; mkdir "$dev"/{pts,shm,mqueue}
  for device in null zero full random urandom tty; do touch "$dev/$device"; mount --bind /dev/$device "$dev/$device"; done
  mount -t devpts -o newinstance,ptmxmode=666 devpts "$dev/pts"
  mount -t tmpfs tmpfs "$dev/shm"
  for link in pts/ptmx:ptmx /proc/self/fd:fd fd/0:stdin fd/1:stdout fd/2:stderr; do ln -s "${link%:*}" "$dev/${link#*:}"; done
}

case $verb in
up)
  mkdir -p "$state"/{upper,work,root,var}; echo "${1:-}" >"$state/kind"
  create_cgroups
  setsid "$0" "$state" start </dev/null >"$state/log" 2>&1 &
  outer=$!
  if [ "${1:-}" = user ]; then
    while [ "$(readlink /proc/$outer/ns/user)" = "$(readlink /proc/self/ns/user)" ]; do sleep .1; done
    echo "0 0 65536" >/proc/$outer/gid_map; echo "0 0 65536" >/proc/$outer/uid_map
  fi
  while [ ! -e "$state/upper/ready" ]; do
    kill -0 $outer 2>/dev/null || { cat "$state/log" >&2; exit 1; }
    sleep .1
  done
  pgrep -P $outer >"$state/pid" ;;
start)
  enter_cgroups
  init=(unshare --mount --net --pid --uts --ipc --cgroup --fork --kill-child "$0" "$state" init)
  [ "$(cat "$state/kind")" = user ] || exec "${init[@]}"
  # shellcheck disable=SC2016
  exec unshare --user sh -c 'until [ "$(id -u)" = 0 ]; do sleep .1; done; exec "$@"' - "${init[@]}" ;;
init)
  root=$state/root
  mount_root; mount_cgroups; mount_devices
  hostname sandbox; ip link set lo up; ip address add 10.77.0.1/32 dev lo
  echo '127.0.0.1 localhost sandbox' >"$root/etc/hosts"; echo 'nameserver 127.0.0.1' >"$root/etc/resolv.conf"
  tr -d - </proc/sys/kernel/random/uuid >"$root/etc/machine-id"
  cd "$root"; pivot_root . old; hash -r; umount -l /old; mount --make-rshared /; touch /ready
  exec env -i /usr/bin/catatonit -P ;;
in)
  enter_cgroups
  user=(); [ "$(cat "$state/kind")" != user ] || user=(--user)
  exec nsenter -t "$(cat "$state/pid")" "${user[@]}" -m -n -p -u -i -C env -i HOME=/root KUBECONFIG=/var/lib/k8s/admin.conf \
    PATH=/usr/local/bin:/usr/sbin:/usr/bin:/opt/k8s/bin "$@" ;;
down)
  if [ -s "$state/pid" ]; then kill -9 "$(cat "$state/pid")" || true; fi
  while read -r group; do
    for _ in $(seq 50); do
      [ -d "$group" ] || break
      find "$group" -depth -type d -exec rmdir {} + 2>/dev/null || sleep .3
    done
  done <"$state/cgroups" ;;
esac
