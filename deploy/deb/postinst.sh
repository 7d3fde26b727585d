#!/bin/sh
set -e
if [ "$1" = configure ]; then
  systemd-sysusers foci.conf
  install -d -o foci -g foci -m 0700 /var/lib/foci
  if [ -d /run/systemd/system ]; then
    systemctl daemon-reload
    # Do not restart automatically. The operator restarts one node at a time, while the others are
    # up.
    if systemctl is-active --quiet foci; then
      echo "foci: restart this node when foci node ls shows all others up: systemctl restart foci"
    elif [ -z "${2:-}" ]; then
      echo "foci: to start the service, name the disks: foci-setup /disk1 /disk2"
    fi
  fi
fi
