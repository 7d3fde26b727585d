#!/bin/bash
# enclose.sh DIR COMMAND… is the first process in new namespaces. It runs the command on a read-only copy of the root
# file system, in which only DIR is writable. VISIBLE lists further directories that may be on other file systems.
# The network has the bridge br0 and no route out.
set -euo pipefail
# shellcheck source=kernel.sh
source "$(dirname "$0")/kernel.sh"
dir=$1 root=$1/root here=$PWD
shift

mkdir "$root" "$dir/tmp"
mount --bind -o ro / "$root"
for hidden in tmp run dev; do mount -t tmpfs tmpfs "$root/$hidden"; done
IFS=: read -ra paths <<<"${VISIBLE:?}"
for path in "${paths[@]}"; do
  mkdir -p "$root$path"
  mount --bind -o ro "$path" "$root$path"
done
mkdir -p "$root$dir"
mount --bind "$dir" "$root$dir"

cp -a /dev/{null,zero,full,random,urandom,tty} "$root/dev"
[ ! -e /dev/fuse ] || cp -a /dev/fuse "$root/dev"
mkdir "$root/dev/"{pts,shm}
mount -t devpts -o newinstance,ptmxmode=666 devpts "$root/dev/pts"
ln -s pts/ptmx "$root/dev/ptmx"
ln -s /proc/self/fd "$root/dev/fd"
ln -s null "$root/dev/kmsg" # The kubelet does not start without this file.
mount_kernel "$root"

# Dropping the old root releases the mounts of other programs.
mkdir "$root/run/old"
cd "$root"
pivot_root . run/old
umount --lazy /run/old
cd "$here"

ip link set lo up
ip link add br0 address 02:00:00:00:00:01 type bridge
ip address add 10.200.0.1/24 dev br0
ip link set br0 up
TMPDIR=$dir/tmp "$@"
