# shellcheck shell=bash

# mount_kernel ROOT mounts the kernel's file systems for the present namespaces below ROOT. Only the settings of the
# network namespace and the cgroups of the cgroup namespace are writable.
mount_kernel() {
  local root=$1 id controllers
  mount -t proc proc "$root/proc"
  mount --bind "$root/proc/sys" "$root/proc/sys"
  mount --bind "$root/proc/sys/net" "$root/proc/sys/net"
  mount -o remount,bind,ro "$root/proc/sys"
  mount -t sysfs -o ro sysfs "$root/sys"
  mount -t tmpfs tmpfs "$root/sys/fs/cgroup"
  while IFS=: read -r id controllers _; do
    [ "$id" != 0 ] || continue
    mkdir "$root/sys/fs/cgroup/${controllers#name=}"
    mount -t cgroup -o "${controllers/#name=/none,name=}" cgroup "$root/sys/fs/cgroup/${controllers#name=}"
  done <"$root/proc/self/cgroup"
}
