package client

import (
	"context"
	"time"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/cluster/peer"
	"github.com/foci-store/foci/internal/core/quorum"
	"github.com/foci-store/foci/internal/protocol/codec"
	"github.com/foci-store/foci/internal/protocol/record"
	"github.com/foci-store/foci/internal/protocol/wire"
)

// Off disables an option whose zero value means the default.
const Off = -1

// AskMode selects which groups receive a request first.
type AskMode uint8

// The modes.
const (
	// AskNearest asks only as many of the nearest groups as are needed. It asks a further group
	// when a group fails or is slow (hedging). With three groups this saves a third of the
	// requests.
	AskNearest AskMode = iota + 1
	// AskAll sends the request to all groups at once, which lowers latency when a node becomes slow.
	AskAll
)

// SessionOptions are the settings of a session. A zero field, or an undefined level or mode,
// inherits its value: from the session in [Session.With], and from the client's Config in
// [Client.Session].
type SessionOptions struct {
	// Ack is how many groups must store a write before it succeeds. The default is foci.Quorum.
	// With foci.One, writes are not linearizable and may be lost if a single node fails.
	Ack foci.Level
	// Read is how many groups must respond before a read or a page of a listing succeeds. The
	// default is foci.Quorum. With foci.One, reads are not linearizable and may return stale
	// content.
	Read foci.Level
	// Ask selects which groups receive a request first. The default is AskNearest.
	Ask AskMode
	// Timeout limits one operation, and each chunk of large content. With Off, only the context
	// limits the operation. Progress does not extend a timeout that is set here. The default is
	// Config.Timeout.
	Timeout time.Duration
	// Stall is how long to wait for a response before resending a request, over another channel or
	// relay if possible. Values below 1 ms count as 1 ms, and a negative value is treated like zero.
	// To disable resends, set Resends to Off. The default is Config.Stall.
	Stall time.Duration
	// Resends is how many times a stalled request is resent before its replica counts as failed.
	// Off disables resends. The default is Config.Resends.
	Resends int
	// BypassGovernance lets the session delete versions under governance retention, and shorten or remove
	// that retention. It requires administrator rights, and has no effect on compliance retention or on a
	// legal hold.
	BypassGovernance bool
	// Encryption applies to all content that the session writes: puts, appends, updates, copies and
	// the parts of uploads. Without it, the default of the bucket applies.
	Encryption Encryption
	// FailFast stops operations from waiting for a node that has been unreachable for longer than Timeout. An
	// operation that needs such a node fails at once with NoQuorum, and a write fails before it stores anything.
	// In a cluster of two nodes, the limit is at most 5 s.
	FailFast bool
	// Writers fills in the Writer fields of [ObjectVersion], [HistoryEntry] and [ChangeOutcome]. The fields stay zero
	// unless the client has administrator rights.
	Writers bool
}

// Session runs operations with a set of options. Its writes to the same key run one at a time, in call order. All other
// operations are unordered. Goroutines that update the same key with [Session.Update] or a condition should share a
// session, so that they queue instead of conflicting. A Session is safe for concurrent use and need not be closed.
type Session struct {
	sessionScope

	client *Client
	opts   SessionOptions
	queues *writeQueues

	// fixedTimeout reports whether the caller has set the timeout explicitly. Progress does not extend
	// such a timeout.
	fixedTimeout bool
	// shared reports that this view may write manifest records that list the chunks of other keys.
	shared bool
	// deleting is true if this view copies content so that a delete can proceed.
	deleting bool
	// noFloor makes this view erase versions only one at a time.
	noFloor bool
	// lock is the object lock of the versions that this view writes.
	lock record.Lock
}

// Session starts a session.
func (c *Client) Session(o SessionOptions) *Session {
	s := Session{client: c, opts: c.defaults, queues: newWriteQueues(), fixedTimeout: c.fixedTimeout}
	s.sessionScope = peer.NewScope(peer.OptionsOf(c), sessionView)
	return s.With(o)
}

// With returns a view of the session with different options, for example for a single call. Zero
// fields of o keep their current values. Writes through the view and through s share one per-key
// order.
//
//	s.With(client.SessionOptions{Timeout: time.Second, Resends: client.Off}).Put(…)
func (s *Session) With(o SessionOptions) *Session {
	next := *s
	if o.Ack <= foci.All {
		set(&next.opts.Ack, o.Ack)
	}
	if o.Read <= foci.All {
		set(&next.opts.Read, o.Read)
	}
	if o.Ask <= AskAll {
		set(&next.opts.Ask, o.Ask)
	}
	set(&next.opts.Timeout, o.Timeout)
	next.fixedTimeout = s.fixedTimeout || o.Timeout != 0
	if o.Stall > 0 {
		next.opts.Stall = max(o.Stall, minStall)
	}
	set(&next.opts.Resends, o.Resends)
	set(&next.opts.BypassGovernance, o.BypassGovernance)
	set(&next.opts.Encryption, o.Encryption)
	set(&next.opts.FailFast, o.FailFast)
	set(&next.opts.Writers, o.Writers)
	return &next
}

// set changes an option unless its new value is zero.
func set[T comparable](option *T, value T) {
	var zero T
	if value != zero {
		*option = value
	}
}

// Options returns the session's effective settings, with all defaults filled in.
func (s *Session) Options() SessionOptions { return s.opts }

// Client returns the client that created the session.
func (s *Session) Client() *Client { return s.client }

// canceled is short for [peer.Canceled].
func canceled(cause error) error { return peer.Canceled(cause) }

const noDeadline = peer.NoDeadline

// deadline returns the deadline for an operation that starts now.
func (s *Session) deadline(ctx context.Context) time.Duration {
	return s.deadlineAfter(ctx, s.opts.Timeout)
}

// deadlineAfter returns the end of a timeout that begins now, or the deadline of ctx if that
// is earlier. A negative timeout never ends.
func (s *Session) deadlineAfter(ctx context.Context, timeout time.Duration) time.Duration {
	return s.client.peer.Deadline(ctx, timeout)
}

// op returns an operation that uses the session's settings.
func (s *Session) op(id foci.ID, scope wire.Scope, bucket string, class foci.Class, deadline time.Duration) peer.Op {
	return peer.Op{
		ID: id, Scope: scope, Bucket: bucket, Class: class, Deadline: deadline,
		Stall: s.opts.Stall, Resends: s.opts.Resends, MaxOutage: s.maxOutage(),
	}
}

// call sends a request to one replica, and waits for the response.
func (s *Session) call(ctx context.Context, m wire.Aimed, deadline time.Duration) (codec.Message, error) {
	reply, _, err := s.client.peer.CallWith(ctx, m, peer.Op{Class: foci.Reg, Deadline: deadline, MaxOutage: s.maxOutage()})
	return reply, err
}

// run runs an operation and waits for its result. If ctx ends first, run cancels the operation, and
// the state machine's result reflects the responses received so far.
func (s *Session) run(ctx context.Context, m quorum.Machine, op peer.Op) {
	op.Trace = traceOf(ctx)
	s.client.peer.RunAndWait(ctx, m, op)
}

// orCanceled is short for [peer.OrCanceled].
func orCanceled(ctx context.Context, err error) error { return peer.OrCanceled(ctx, err) }

// config returns the configuration for an operation that starts now on the given object. It fails if
// ctx has ended.
func (s *Session) config(ctx context.Context, n foci.Name, id foci.ID, level foci.Level) (quorum.Config, error) {
	if ctx.Err() != nil {
		return quorum.Config{}, canceled(context.Cause(ctx))
	}
	return s.configWithDeadline(n, id, level, s.deadline(ctx))
}

// configWithDeadline is like config, but takes an explicit deadline.
func (s *Session) configWithDeadline(n foci.Name, id foci.ID, level foci.Level, deadline time.Duration) (quorum.Config, error) {
	cfg, err := s.client.peer.Config(n.Bucket, id, level, deadline)
	s.applyOptions(&cfg)
	return cfg, err
}

// applyOptions adds the session's settings to the configuration of an operation.
func (s *Session) applyOptions(cfg *quorum.Config) {
	cfg.Shared, cfg.Access = s.shared, s.fileSystemAccess()
	cfg.NoFloor = s.noFloor
	if s.deleting {
		cfg.Access = wire.AccessCopy
	}
	cfg.LockOptions = wire.LockOptions{Lock: s.lock, Bypass: s.opts.BypassGovernance}
	cfg.Voucher = s.client.peer.Voucher()
	if s.opts.Ask == AskAll {
		cfg.Hedge, cfg.Hedging = 0, quorum.Hedging{}
	}
}

// annotate adds the operation and the object's name to err. If op is "", annotate returns err
// unchanged, and the enclosing operation annotates it.
func annotate(op string, n foci.Name, err error) error {
	if err == nil || op == "" {
		return err
	}
	return &foci.Error{Kind: foci.KindOf(err), Op: op, Where: n.String(), Msg: err.Error(), Err: foci.Cause(err)}
}
