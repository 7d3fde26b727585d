package frame

import (
	"errors"
	"time"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/protocol/codec"
	"github.com/foci-store/foci/internal/protocol/wire"
)

// ErrOtherProtocol is the cause of a failed handshake with a running peer that has another protocol number.
var ErrOtherProtocol = errors.New("the peer speaks another protocol")

// ErrClock is the cause of a failed handshake between two processes whose clocks differ too much.
var ErrClock = errors.New("the clocks differ too much")

// PeerError is an error returned by the peer, as opposed to a failure of the
// connection.
type PeerError struct {
	Node  foci.NodeID // the node that failed
	Via   foci.NodeID // the node that relayed the request; zero if there was no relay
	Epoch foci.Epoch  // the epoch of the replica's layout, if the kind is StaleLayout
	// Moved reports whether an earlier copy of the request was sent on another channel,
	// which was lost. The peer may have treated that copy differently.
	Moved bool
	// Overload identifies the kind of overload that made the peer reject the request. It is zero for other
	// errors.
	Overload wire.Overload
	err      *foci.Error
}

func (e *PeerError) Error() string { return e.err.Error() }

// Unwrap returns the [foci.Error] that holds the kind, text and RetryAfter.
func (e *PeerError) Unwrap() error { return e.err }

// DecodeError decodes an error that a peer sent. The argument who is the peer's node ID, or zero if
// the peer has not identified itself yet.
func DecodeError(peer foci.NodeID, header []byte) error {
	var w wire.Error
	if err := codec.Unmarshal(header, &w); err != nil {
		return err
	}
	e := &PeerError{Node: peer, Epoch: w.Epoch, Overload: w.Overload}
	if !w.From.IsZero() && w.From != peer {
		e.Node, e.Via = w.From, peer
	}
	where := ""
	if !e.Node.IsZero() {
		where = "node " + e.Node.Short()
	}
	e.err = &foci.Error{Kind: w.Kind, Where: where, Msg: w.Text, Field: w.Field, Command: w.Command, RetryAfter: w.RetryAfter}
	switch {
	case w.OverQuota != "":
		e.err.Err = foci.Cause(w.OverQuota)
	case w.Cause == wire.CauseNoReserve:
		e.err.Err = foci.Cause(foci.ErrNoReserve)
	case w.Cause == wire.CauseNoSpace:
		e.err.Err = foci.Cause(foci.ErrNoSpace)
	case w.Cause == wire.CauseProtocol:
		e.err.Err = foci.Cause(ErrOtherProtocol)
	case w.Cause == wire.CauseClock:
		e.err.Err = foci.Cause(ErrClock)
	case w.Cause == wire.CauseLocked:
		e.err.Err = foci.Cause(foci.ErrLocked)
	case w.Cause == wire.CauseFileSystem:
		e.err.Err = foci.Cause(foci.ErrFileSystem)
	}
	return e
}

// Overloaded marks an error of kind Busy, so that [EncodeError] reports the overload to the peer.
func Overloaded(kind wire.Overload, err error) error { return overloaded{err, kind} }

type overloaded struct {
	error
	kind wire.Overload
}

func (o overloaded) Unwrap() error { return o.error }

// EncodeError converts err to its wire form.
func EncodeError(err error) wire.Error {
	w := wire.Error{Kind: foci.KindOf(err), Text: err.Error(), OverQuota: wire.OverQuotaOf(err)}
	w.Field, w.Command = foci.FieldOf(err), foci.CommandOf(err)
	switch {
	case errors.Is(err, ErrOtherProtocol):
		w.Cause = wire.CauseProtocol
	case errors.Is(err, ErrClock):
		w.Cause = wire.CauseClock
	case errors.Is(err, foci.ErrNoReserve):
		w.Cause = wire.CauseNoReserve
	case errors.Is(err, foci.ErrNoSpace):
		w.Cause = wire.CauseNoSpace
	case errors.Is(err, foci.ErrLocked):
		w.Cause = wire.CauseLocked
	case errors.Is(err, foci.ErrFileSystem):
		w.Cause = wire.CauseFileSystem
	}
	var e *foci.Error
	if errors.As(err, &e) {
		w.RetryAfter = e.RetryAfter.Round(time.Millisecond)
	}
	if p, ok := errors.AsType[*PeerError](err); ok {
		w.Epoch = p.Epoch
		if e == p.err { // a relay forwards the peer's error unchanged
			w.Text, w.From, w.Overload = e.Msg, p.Node, p.Overload
		}
	}
	if o, ok := err.(overloaded); ok {
		w.Overload = o.kind
	}
	return w
}
