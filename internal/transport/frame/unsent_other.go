//go:build !linux

package frame

import "net"

// BoundUnsent leaves to the kernel how much it queues.
func BoundUnsent(net.Conn) {}
