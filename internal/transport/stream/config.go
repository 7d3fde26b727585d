package stream

import (
	"time"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/base/latency"
)

// Config is what all channels of a process share.
type Config struct {
	Node       foci.NodeID // the ID of this process
	Handler    Handler
	Window     uint32               // initial credit of a stream that is received
	Shares     *Shares              // limits divided among the peers that dial this process
	Served     *Served              // counts replies to those peers; may be nil
	Trips      *latency.Keyed[Path] // round-trip times of pings; nil disables recording
	Collecting *Budget              // limits the reply bodies being collected in memory
	Now        func() int64         // the wall clock, in nanoseconds since 1970
	Go         func(func())         // starts a goroutine that the owner of the channels waits for
	Closed     func(*Server, error)

	QueueBytes   int64         // small messages waiting to be written on one channel
	ChannelBytes int64         // buffered requests, and replies being sent, on one channel
	WriteTimeout time.Duration // closes a channel whose peer reads nothing for this long
	Progress     time.Duration // fails a request whose sender has credit but sends nothing for this long
}

// Path is how a peer is reached.
type Path struct {
	Peer  foci.NodeID
	Table foci.Table
}

// Handler serves requests.
type Handler interface {
	// Serve is called on the channel's reader goroutine as soon as the request's
	// head has arrived. It must not block. The request must be answered, during
	// Serve or later, with [Incoming.Reply], [Incoming.ReplySource] or
	// [Incoming.Fail].
	Serve(in *Incoming)
}

// HandlerFunc adapts a function to the Handler interface.
type HandlerFunc func(in *Incoming)

// Serve calls f.
func (f HandlerFunc) Serve(in *Incoming) { f(in) }

var errShutdown = foci.Errorf(foci.Closed, "this node is shutting down")
