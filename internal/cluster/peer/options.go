package peer

import (
	"cmp"

	"github.com/foci-store/foci/internal/cluster/layout"
	"github.com/foci-store/foci/internal/protocol/version"
	"github.com/foci-store/foci/internal/protocol/wire"
)

// Options are the options of a client or a session that only Foci's own code may set, because a wrong value can
// lose data. Set them with [With].
type Options struct {
	// Ordinary prevents writes from using the space that a full disk reserves for revocations. Set it for writes that
	// only grant access, and for the requests of S3 users, so that neither can use up the reserve.
	Ordinary bool

	// Witnesses lets a read without a quorum return one replica's record, if the witness confirms that record. Such a
	// read misses no acknowledged write, but may see an unfinished write that a later read does not see. The result may
	// therefore fill a cache, but must not be used to decide that a change is unnecessary.
	Witnesses bool

	// AmongNodes declares that only the cluster's nodes compete for the locks of a lock session. The session then
	// writes no renewals unless [Peer.HasRivals].
	AmongNodes bool

	// Watch, if not nil, records the reads and makes the writes conditional.
	Watch *Watch

	// Batch, if not nil, receives the changes to the settings of buckets and to the quotas of prefixes. The changes have no
	// effect until [Peer.Commit].
	Batch *Batch

	// Requester is the user for whom a gateway changes the settings of a bucket.
	Requester layout.Requester

	// HoldRefusal, if not nil, is the error of a request that would lift a legal hold. A gateway has the admin right,
	// so the replicas would let it lift a hold on behalf of any user.
	HoldRefusal error

	// Order applies to a synchronous put or remove of one record. Only the sessions of a file system honor it.
	Order version.Order

	// FileSystem lets a session change the objects of a file system's bucket, and sets the priority of its writes when
	// space is short. It has no effect in other buckets. The field has one of three values. The quota and the disks'
	// reserve apply to wire.AccessData. The other two values are exempt from the quota. wire.AccessAccepted may use a
	// quarter of each disk's reserve. wire.AccessMetadata may use half of the reserve, or three quarters for objects of
	// up to 16 KiB.
	FileSystem wire.Access

	// CustomerSealed lets a session read the stored bytes of objects that are encrypted with a customer's key. Those
	// bytes are ciphertext, so the caller must decrypt or discard them, or store them as ciphertext again.
	CustomerSealed bool
}

// Scope holds the [Options] of a T, which is a client or a session. T embeds the Scope, which adds no exported field or
// method to T.
type Scope[T any] struct {
	options Options
	view    func(T, Options) T
}

// NewScope returns a Scope with the given options. The view function must return a T that has different options but
// shares everything else with its argument.
func NewScope[T any](o Options, view func(T, Options) T) Scope[T] { return Scope[T]{o, view} }

func (s *Scope[T]) scope() *Scope[T] { return s }

// Scoped is a pointer to a struct that embeds a [Scope].
type Scoped[T any] interface {
	comparable
	scope() *Scope[T]
}

// OptionsOf returns the options of a client or a session.
func OptionsOf[T Scoped[T]](v T) Options { return v.scope().options }

// With returns a view of a client or a session that also has the options o. Zero fields of o keep their present values.
// The sessions of a client inherit the client's options. The client of a session inherits the session's options, except
// for FileSystem and CustomerSealed. The view of nil is nil.
func With[T Scoped[T]](v T, o Options) T {
	var none T
	if v == none || o == (Options{}) {
		return v
	}
	s := v.scope()
	return s.view(v, Options{
		Ordinary:       o.Ordinary || s.options.Ordinary,
		Witnesses:      o.Witnesses || s.options.Witnesses,
		AmongNodes:     o.AmongNodes || s.options.AmongNodes,
		Watch:          cmp.Or(o.Watch, s.options.Watch),
		Batch:          cmp.Or(o.Batch, s.options.Batch),
		Requester:      cmp.Or(o.Requester, s.options.Requester),
		HoldRefusal:    cmp.Or(o.HoldRefusal, s.options.HoldRefusal),
		Order:          cmp.Or(o.Order, s.options.Order),
		FileSystem:     cmp.Or(o.FileSystem, s.options.FileSystem),
		CustomerSealed: o.CustomerSealed || s.options.CustomerSealed,
	})
}
