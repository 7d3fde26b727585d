//go:build !linux

package frame

import "net"

// BoundUnsent does nothing on this system.
func BoundUnsent(net.Conn, int) {}
