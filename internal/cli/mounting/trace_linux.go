package mounting

import (
	"bufio"
	"context"
	"encoding/binary"
	"encoding/json"
	"errors"
	"io"
	"net"
	"os"
	"time"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/filesys/calltrace"
)

// maxTraces limits the readers of one mount, because each of them has a queue.
const maxTraces = 16

// traceAddress returns the address of a mount's trace socket. A reader sends the minimum latency as eight bytes, and
// then receives JSON arrays of records. The first array confirms that the trace has begun.
func traceAddress(device string) *net.UnixAddr {
	return &net.UnixAddr{Net: "unix", Name: "@foci/trace/" + device}
}

// serveTraces serves the trace socket until the kernel closes the connection.
func (m *Mount) serveTraces() {
	readers := make(chan struct{}, maxTraces)
	l, err := listen(traceAddress(m.device), func(c *net.UnixConn) {
		select {
		case readers <- struct{}{}:
			m.sendTrace(c)
			<-readers
		default:
		}
	})
	if err != nil {
		m.cfg.Logger.Warn("the trace socket is not available, so foci fs trace cannot reach this process", "err", err)
		return
	}
	go func() {
		<-m.ended
		_ = l.Close()
	}()
}

func (m *Mount) sendTrace(c *net.UnixConn) {
	var minimum time.Duration
	if binary.Read(c, binary.BigEndian, &minimum) != nil {
		return
	}
	ctx, cancel := context.WithCancel(context.Background())
	go func() {
		defer cancel()
		_, _ = c.Read(make([]byte, 1)) // A reader sends nothing more.
	}()
	out := json.NewEncoder(c)
	_ = m.calls.Trace(ctx, minimum, func(batch []calltrace.Record) error { return out.Encode(batch) }) // The reader has left.
}

// Trace follows the mount at dir until ctx or the mount ends, and passes each call with at least the given minimum
// latency to the show function. It calls the began function once the mount has accepted the trace. Trace never accesses
// the mount itself.
func Trace(ctx context.Context, dir string, minimum time.Duration, began func(), show func(*calltrace.Record) error) error {
	c, err := dialTrace(dir)
	if err != nil {
		return err
	}
	defer c.Close()
	defer context.AfterFunc(ctx, func() { _ = c.Close() })()
	_ = binary.Write(c, binary.BigEndian, minimum) // After a failure, the read fails too.
	for in, first := json.NewDecoder(bufio.NewReader(c)), true; ; first = false {
		var batch []calltrace.Record
		switch err := in.Decode(&batch); {
		case ctx.Err() != nil:
			return nil
		case err != nil && first:
			return &foci.Error{Kind: foci.Busy, Op: "trace", Where: dir, Msg: "the mount process refused the trace", Err: err, Fix: "stop other traces of this mount"}
		case errors.Is(err, io.EOF), errors.Is(err, io.ErrUnexpectedEOF):
			return nil
		case err != nil:
			return err
		case first:
			began()
		}
		for i := range batch {
			if err := show(&batch[i]); err != nil {
				return err
			}
		}
	}
}

func dialTrace(dir string) (*net.UnixConn, error) {
	_, e, err := findMount("trace", dir)
	if err != nil {
		return nil, err
	}
	if user := os.Geteuid(); user != 0 && user != e.owner {
		return nil, &foci.Error{Kind: foci.Denied, Op: "trace", Where: dir, Msg: "the mount belongs to another user", Fix: "run the command as root, or as the user who mounted"}
	}
	c, err := net.DialUnix("unix", nil, traceAddress(e.device))
	if err == nil {
		if _, trusted := peerOf(c, e.owner); trusted {
			return c, nil
		}
		_ = c.Close()
	}
	return nil, &foci.Error{
		Kind: foci.Unreachable, Op: "trace", Where: dir, Msg: "the mount process cannot be reached", Err: err,
		Fix: "check that the process is running and is in this network namespace",
	}
}
