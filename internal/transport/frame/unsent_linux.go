package frame

import (
	"net"

	"golang.org/x/sys/unix"
)

// maxUnsent limits the unsent bytes that the kernel queues for a connection.
// By default the kernel queues megabytes, which on a slow path delays pings by
// seconds and makes the path look broken.
const maxUnsent = 256 << 10

// BoundUnsent limits the unsent bytes that the kernel queues for conn. It does
// nothing if conn is closed or is not TCP.
func BoundUnsent(conn net.Conn) {
	tcp := unwrapTCP(conn)
	if tcp == nil {
		return
	}
	if raw, err := tcp.SyscallConn(); err == nil {
		_ = raw.Control(func(fd uintptr) {
			_ = unix.SetsockoptInt(int(fd), unix.IPPROTO_TCP, unix.TCP_NOTSENT_LOWAT, maxUnsent)
		})
	}
}
