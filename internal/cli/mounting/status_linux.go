package mounting

import (
	"bufio"
	"errors"
	"io"
	"log/slog"
	"net"
	"os"
	"strings"
	"sync"
	"time"

	"golang.org/x/sys/unix"

	"github.com/foci-store/foci"
)

// The status socket sends each of these bytes once, in this order. It ends with statusDone, or with
// statusFailed and the text of the error.
const (
	statusServing  = 'R'
	statusStopping = 'S'
	statusDone     = 'D'
	statusFailed   = 'F'
)

const (
	maxWatchers   = 64
	maxStatusText = 16 << 10 // The whole stream fits in a socket's buffer, so writes never block.
)

// statusAddress returns the abstract socket address for the mount with a device number.
func statusAddress(device string) *net.UnixAddr {
	return &net.UnixAddr{Net: "unix", Name: "@foci/mount/" + device}
}

// statusServer reports the end of a mount to the processes that wait for it.
type statusServer struct {
	listener *net.UnixListener // listener is nil if the address was not available.

	mu       sync.Mutex // guards the fields below
	watchers map[*net.UnixConn]bool
	stopping bool
}

// serveStatus starts the status socket. The mount works without the socket, so a failure is only logged.
func serveStatus(device string, log *slog.Logger) *statusServer {
	s := &statusServer{watchers: map[*net.UnixConn]bool{}}
	var err error
	s.listener, err = listen(statusAddress(device), func(c *net.UnixConn) {
		if s.add(c) {
			s.removeWhenClosed(c)
		}
	})
	if err != nil {
		log.Warn("the status socket is not available, so foci umount cannot wait for this process", "err", err)
	}
	return s
}

// listen runs serve on a new goroutine for each connection that comes from root or from this process's user.
func listen(address *net.UnixAddr, serve func(*net.UnixConn)) (*net.UnixListener, error) {
	// The kernel reuses a device number at once, so the process of the previous mount may still hold the address.
	for start := time.Now(); ; time.Sleep(20 * time.Millisecond) {
		l, err := net.ListenUnix("unix", address)
		if err == nil {
			go accept(l, serve)
		}
		if !errors.Is(err, unix.EADDRINUSE) || time.Since(start) > time.Second {
			return l, err
		}
	}
}

func accept(l *net.UnixListener, serve func(*net.UnixConn)) {
	for {
		switch c, err := l.AcceptUnix(); {
		case errors.Is(err, net.ErrClosed):
			return
		case err != nil:
			time.Sleep(100 * time.Millisecond) // The process is short of file descriptors.
		default:
			if _, trusted := peerOf(c, os.Geteuid()); !trusted {
				_ = c.Close()
				continue
			}
			go func() {
				defer c.Close()
				serve(c)
			}()
		}
	}
}

func (s *statusServer) add(c *net.UnixConn) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.stopping || len(s.watchers) == maxWatchers {
		return false
	}
	s.watchers[c] = true
	_, _ = c.Write([]byte{statusServing}) // A watcher that has left needs no status.
	return true
}

func (s *statusServer) removeWhenClosed(c *net.UnixConn) {
	_, _ = c.Read(make([]byte, 1)) // A watcher sends nothing.
	s.mu.Lock()
	defer s.mu.Unlock()
	delete(s.watchers, c)
}

// announceStop frees the address, and reports that the mount has begun to stop.
func (s *statusServer) announceStop() {
	if s.listener != nil {
		_ = s.listener.Close()
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	s.stopping = true
	for c := range s.watchers {
		_, _ = c.Write([]byte{statusStopping})
	}
}

// finish reports the result of the mount.
func (s *statusServer) finish(err error) {
	result := string(statusDone)
	if err != nil {
		result = string(statusFailed) + err.Error()
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	for c := range s.watchers {
		_, _ = io.WriteString(c, result[:min(len(result), maxStatusText)])
		_ = c.Close()
	}
}

// peerOf returns the process at the other end of c, and whether it belongs to root or to the given owner. Any user can
// connect to an abstract address or listen on it.
func peerOf(c *net.UnixConn, owner int) (pid int, trusted bool) {
	raw, err := c.SyscallConn()
	if err != nil {
		return 0, false
	}
	_ = raw.Control(func(fd uintptr) { // If this fails, the peer is not trusted.
		if peer, err := unix.GetsockoptUcred(int(fd), unix.SOL_SOCKET, unix.SO_PEERCRED); err == nil {
			pid, trusted = int(peer.Pid), peer.Uid == 0 || int(peer.Uid) == owner
		}
	})
	return pid, trusted
}

// watcher is a connection to the status socket of a mount.
type watcher struct {
	conn   *net.UnixConn
	in     *bufio.Reader
	pid    int  // pid is zero if the process is in another PID namespace.
	silent bool // silent reports that the process did not respond by the deadline.
}

// watch connects to the process behind a mount. It returns nil if that process has died, is stopping,
// belongs to another user or is in another network namespace. The deadline may be zero.
func watch(e mountEntry, deadline time.Time) *watcher {
	c, err := net.DialUnix("unix", nil, statusAddress(e.device))
	if err != nil {
		return nil
	}
	w := &watcher{conn: c, in: bufio.NewReader(io.LimitReader(c, 2*maxStatusText))}
	var trusted bool
	var status byte
	if w.pid, trusted = peerOf(c, e.owner); trusted {
		_ = c.SetReadDeadline(deadline) // The connection is open.
		status, err = w.in.ReadByte()
		_ = c.SetReadDeadline(time.Time{})
	}
	if w.silent = errors.Is(err, os.ErrDeadlineExceeded); status != statusServing && !w.silent {
		_ = c.Close()
		return nil
	}
	return w
}

// stopsWithin reports whether the process begins to stop, or dies, within d.
func (w *watcher) stopsWithin(d time.Duration) bool {
	_ = w.conn.SetReadDeadline(time.Now().Add(d)) // The connection is open.
	_, err := w.in.Peek(1)
	_ = w.conn.SetReadDeadline(time.Time{})
	return !errors.Is(err, os.ErrDeadlineExceeded)
}

// result waits until the process has ended its session, and returns the process's error.
func (w *watcher) result() error {
	text, _ := io.ReadAll(w.in) // An incomplete stream has no result.
	result := strings.TrimPrefix(string(text), string(statusStopping))
	if result == string(statusDone) {
		return nil
	}
	if why, ok := strings.CutPrefix(result, string(statusFailed)); ok {
		return foci.Errorf(foci.OutcomeUnknown, "the mount process failed: %s", why)
	}
	return foci.Errorf(foci.OutcomeUnknown, "the mount process died before it ended its session, so changes after the last fsync may be lost")
}
