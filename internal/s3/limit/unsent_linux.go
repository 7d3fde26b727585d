package limit

import (
	"net"
	"syscall"

	"golang.org/x/sys/unix"
)

// limitUnsent limits the bytes that wait in the kernel for a slow client. A socket otherwise takes up to 4 MiB, which
// count against the cgroup. The bytes in flight are not limited, so a distant client keeps its speed.
func limitUnsent(conn net.Conn) {
	socket, ok := conn.(syscall.Conn)
	if !ok {
		return
	}
	if raw, err := socket.SyscallConn(); err == nil {
		_ = raw.Control(func(fd uintptr) { // The connection also works without the limit.
			_ = unix.SetsockoptInt(int(fd), unix.IPPROTO_TCP, unix.TCP_NOTSENT_LOWAT, minCharge)
		})
	}
}
