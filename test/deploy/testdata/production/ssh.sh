# shellcheck shell=bash
# These functions stand in for ssh and scp. The file $MACHINES/root@IP holds the PID of a machine's first process.

# ssh root@IP COMMAND runs a command in root's home directory on a machine.
ssh() { nsenter --target "$(cat "$MACHINES/$1")" --all env -i PATH=/usr/sbin:/usr/bin:/sbin:/bin sh -c "cd /root && $2"; }

# scp FILE… root@IP:DIR copies files with their modes.
scp() {
  local target=${!#} file receive
  local dir=${target#*:}
  for file in "${@:1:$#-1}"; do
    receive="install -m $(stat -c %a "$file") /dev/fd/0 ${dir:-.}/${file##*/}"
    # shellcheck disable=SC2029 # The command is built on this side.
    ssh "${target%%:*}" "$receive" <"$file" || return
  done
}
