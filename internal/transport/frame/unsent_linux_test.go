package frame

import (
	"errors"
	"net"
	"os"
	"testing"
	"time"

	"golang.org/x/sys/unix"
)

// TestUnsent writes to a peer that reads nothing: beyond what the peer's kernel has taken
// little waits in that of the sender.
func TestUnsent(t *testing.T) {
	ln, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	defer ln.Close()
	conn, err := net.Dial("tcp", ln.Addr().String())
	if err != nil {
		t.Fatal(err)
	}
	defer conn.Close()
	const maxUnsent = 256 << 10
	BoundUnsent(conn, maxUnsent)
	if err := conn.SetWriteDeadline(time.Now().Add(200 * time.Millisecond)); err != nil {
		t.Fatal(err)
	}
	for buf := make([]byte, 64<<10); err == nil; { // until the kernel takes no more
		_, err = conn.Write(buf)
	}
	if !errors.Is(err, os.ErrDeadlineExceeded) {
		t.Fatal(err)
	}
	raw, err := conn.(*net.TCPConn).SyscallConn()
	if err != nil {
		t.Fatal(err)
	}
	var unsent int
	if done := raw.Control(func(fd uintptr) { unsent, err = unix.IoctlGetInt(int(fd), unix.SIOCOUTQNSD) }); done != nil || err != nil {
		t.Fatal(done, err)
	}
	if unsent == 0 || unsent > 2*maxUnsent {
		t.Errorf("%d bytes are not sent yet, want up to %d", unsent, 2*maxUnsent)
	}
}
