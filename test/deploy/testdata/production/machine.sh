#!/bin/bash
# machine.sh NAME IP DIR is the first process of a machine in the enclosure. The machine's root is a writable overlay of
# the enclosure's root, and is kept in memory below DIR. The script mounts empty disks and boots systemd.
set -euo pipefail
# shellcheck source=../kubelets/kernel.sh
source "$(dirname "$0")/../kubelets/kernel.sh"
name=$1 ip=$2 dir=$3 root=$3/root

mount -t tmpfs tmpfs "$dir"
mkdir "$dir"/{upper,scratch,root}
mount -t overlay -o "lowerdir=/,upperdir=$dir/upper,workdir=$dir/scratch" overlay "$root"
mount --rbind /dev "$root/dev"
mount_kernel "$root"
cd "$root"
# The empty directories keep systemd from starting the host's services, and keep apt from indexing the host's files
# and from running the host's hooks.
# The guides of earlier releases have their disks below /var/lib/foci.
for empty in run tmp root {etc,lib,usr/local/lib}/systemd/system{,-generators} etc/apt/apt.conf.d var/lib/{apt/lists,dpkg,man-db} {etc,var/lib}/foci {.,var/lib/foci}/disk{1,2}; do
  mkdir -p "$empty"
  mount -t tmpfs -o mode=755,size=4g tmpfs "$empty"
done
# Each installation reads the entire package database, so this database lists only systemd, on which foci depends.
mkdir var/lib/dpkg/{info,updates}
touch var/lib/dpkg/info/systemd.list
cat >var/lib/dpkg/status <<END
Package: systemd
Status: install ok installed
Version: 1
Architecture: all
Maintainer: none
Description: the systemd of the host
END
# By default, apt spends a second on computing four checksums of a local package, although it has no checksum to compare them with.
echo 'Acquire::ForceHash "Checksum-FileSize";' >etc/apt/apt.conf.d/no-checksums
for target in sysinit basic multi-user; do echo '[Unit]' >"lib/systemd/system/$target.target"; done
mkdir etc/systemd/system/service.d
printf '[Service]\nStandardOutput=append:/run/services.log\nStandardError=inherit\n' >etc/systemd/system/service.d/log.conf
# Foci ignores the host name in a container, and would treat the three machines as one machine.
rm -f .dockerenv
echo "$name" >etc/hostname

mkdir run/old
pivot_root . run/old
umount --lazy /run/old
mount --make-rshared / # Services see later mounts, as they do on a real machine.

ip link set lo up
ip address add "$ip/24" dev eth0
ip link set eth0 up
exec env -i container=test /lib/systemd/systemd --unit=multi-user.target
