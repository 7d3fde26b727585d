package fusecall

import (
	"time"

	"github.com/hanwen/go-fuse/v2/fuse"
)

const (
	// SignalPoll is how often an interrupted request checks its caller's signals. The kernel reports only the
	// first signal.
	SignalPoll = 50 * time.Millisecond
	// connectionPoll is how often an interrupted request checks that the kernel is still connected.
	connectionPoll = time.Second
)

// AwaitAbandoned watches a request whose cancel channel has been closed. It returns true when nobody needs the
// response, because the calling thread is dying or the connection has ended. It returns false when done is closed.
func AwaitAbandoned(server *fuse.Server, thread uint32, done <-chan struct{}) bool {
	signals, connection := time.NewTicker(SignalPoll), time.NewTicker(connectionPoll)
	defer signals.Stop()
	defer connection.Stop()
	for {
		select {
		case <-done:
			return false
		case <-signals.C:
			if StatusOf(thread).dying() {
				return true
			}
		case <-connection.C:
			if !connected(server) {
				return true
			}
		}
	}
}

// connected reports whether the kernel's FUSE connection is still open. go-fuse reports the end of the connection like
// an interrupt. To test the connection, connected invalidates the attributes of the root directory. That notification
// never waits for a request.
func connected(server *fuse.Server) bool { return server.InodeNotify(fuse.FUSE_ROOT_ID, -1, 0).Ok() }
