//go:build !unix

package frame

import (
	"net"

	"github.com/foci-store/foci/internal/base/buffer"
)

// bareReader is not supported on this system, which uses ordinary reads.
type bareReader struct{}

func newBareReader(*net.TCPConn) *bareReader { return nil }

func (r *bareReader) wait(*buffer.Buffer, int) (*buffer.Buffer, int, error) { return nil, 0, nil }
