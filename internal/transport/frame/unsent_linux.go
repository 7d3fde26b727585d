package frame

import (
	"net"

	"golang.org/x/sys/unix"
)

// mostUnsent is how many bytes the kernel takes for a connection beyond those that are on their
// way. Else it takes megabytes: on a slow path a ping behind them is late by seconds, and the path
// seems broken.
const mostUnsent = 256 << 10

// BoundUnsent has the kernel queue few bytes of a connection. It does nothing when the
// connection is closed, or none of TCP.
func BoundUnsent(conn net.Conn) {
	tcp := tcpBelow(conn)
	if tcp == nil {
		return
	}
	if raw, err := tcp.SyscallConn(); err == nil {
		_ = raw.Control(func(fd uintptr) {
			_ = unix.SetsockoptInt(int(fd), unix.IPPROTO_TCP, unix.TCP_NOTSENT_LOWAT, mostUnsent)
		})
	}
}
