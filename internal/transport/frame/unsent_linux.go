package frame

import (
	"net"

	"golang.org/x/sys/unix"
)

// BoundUnsent limits the unsent bytes that the kernel queues for conn. It does
// nothing if conn is closed or is not TCP.
func BoundUnsent(conn net.Conn, limit int) {
	tcp := unwrapTCP(conn)
	if tcp == nil {
		return
	}
	if raw, err := tcp.SyscallConn(); err == nil {
		_ = raw.Control(func(fd uintptr) {
			_ = unix.SetsockoptInt(int(fd), unix.IPPROTO_TCP, unix.TCP_NOTSENT_LOWAT, limit)
		})
	}
}
