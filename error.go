package foci

import (
	"errors"
	"fmt"
	"strings"
	"time"
)

// Kind classifies an error. The set of kinds is fixed, and kinds are sent over the wire. Programs
// should test an error's kind, never its text. The design follows Upspin's error kinds.
type Kind uint8

// The error kinds. Their numbers are part of the protocol, so add new kinds only at the end.
const (
	Internal           Kind = iota // a bug, or an error of no other kind
	Invalid                        // the request breaks a rule; a retry cannot succeed
	NotFound                       // a quorum has no such object or version
	TooLarge                       // the request exceeds a limit
	Busy                           // a bounded queue is full; nothing was done, retry after RetryAfter
	Canceled                       // the caller canceled before anything was sent
	OutcomeUnknown                 // a write ended without a quorum: it may have been applied, or may still be
	NoQuorum                       // a read could not reach enough groups
	NoRoute                        // the replica has no address in a usable route table, and no relay exists
	Unreachable                    // no channel to the peer is open
	Stalled                        // the request got no response and has no resends left
	StaleLayout                    // the request was made under a layout that is older than the node's layout
	NotReady                       // the backend is out of quorum: it has no layout, or has not been compared with its peers
	Corrupt                        // stored bytes do not match their checksum
	ClockAhead                     // the version's timestamp is too far ahead of the replica's clock
	BelowWatermark                 // the version is not newer than the garbage collection watermark of its token range
	Conflict                       // the replica has the same version with different content
	Gone                           // the version was superseded and its content destroyed
	ReadOnly                       // the backend refuses writes after a failed fsync or on a full disk
	Denied                         // permission denied, or the cluster, node or credential is wrong
	Protocol                       // the peer violated the protocol, or supports no common protocol version
	Closed                         // the client, node or channel is closed
	Outbid                         // a replica refused the version because it has promised a compare-and-set to accept only newer versions
	PreconditionFailed             // the condition of a write was not met; nothing was changed
	NumKinds
)

var kindNames = [NumKinds]string{
	"internal", "invalid", "not found", "too large", "busy", "canceled", "outcome unknown", "no quorum",
	"no route", "unreachable", "stalled", "stale layout", "not ready", "corrupt", "clock ahead", "below watermark",
	"conflict", "gone", "read only", "denied", "protocol", "closed",
	"outbid", "precondition failed",
}

// String is the name of the kind.
func (k Kind) String() string {
	if k < NumKinds {
		return kindNames[k]
	}
	return "internal"
}

// NotApplied reports whether a replica that responds to a write with this kind has not applied the
// write and never will. It returns false for ReadOnly, because a record whose fsync failed may be
// on disk after a restart.
func (k Kind) NotApplied() bool {
	switch k {
	case Invalid, TooLarge, Busy, NoRoute, StaleLayout, NotReady, ClockAhead, BelowWatermark, Conflict, Gone, Denied, Outbid, PreconditionFailed:
		return true
	}
	return false
}

// Error makes a Kind usable as a target of [errors.Is].
func (k Kind) Error() string { return k.String() }

// MarshalText encodes the kind as its name.
func (k Kind) MarshalText() ([]byte, error) { return []byte(k.String()), nil }

// ErrQuotaExceeded is the cause of an error if a replica refused a write because of the bucket's
// quota. Test for it with [errors.Is]. The error's kind is TooLarge, and the write has had no effect. If a
// replica received the write and did not respond, the kind is OutcomeUnknown or NoQuorum instead.
var ErrQuotaExceeded = errors.New("the bucket's quota is exceeded")

// ErrNoSpace is the cause of an error if a replica refused a write because its disk is full. Test
// for it with [errors.Is]. The error's kind is usually OutcomeUnknown, because another replica may
// have stored the write.
var ErrNoSpace = errors.New("the disk of a replica is full")

// ErrNoReserve is an [ErrNoSpace] for a disk so full that deletions fail too, because a deletion must first write a
// small record.
var ErrNoReserve = fmt.Errorf("other files have used up the disk's reserve%.0w", ErrNoSpace)

// ErrFileSystem is the cause of an error if an operation was refused because the bucket holds a file system, which only
// a mount may change, or because the bucket is an export of a file system. Test for it with [errors.Is].
var ErrFileSystem = errors.New("the bucket holds a file system")

// ErrLocked is the cause of an error if object lock forbids an operation, for example the deletion of
// a version under retention. Test for it with [errors.Is]. A deletion or a change of a lock then has the
// kind Denied, and never takes effect. Other writes have the kind OutcomeUnknown if some replica did not respond.
var ErrLocked = errors.New("the version is protected by object lock")

// Error is the error type of Foci. It carries a [Kind], the failed operation and a remedy.
type Error struct {
	Kind       Kind
	Op         string        // the operation: "put", "dial", …; may be empty
	Where      string        // the object, peer, address or file concerned; may be empty
	Msg        string        // the description of the problem
	Field      string        // the setting at fault, as a declaration names it, such as "quota.bytes"; may be empty
	Fix        string        // the remedy; may be empty
	Command    string        // the command line or flag that performs Fix; may be empty
	RetryAfter time.Duration // for Busy: the delay before a retry; 0: none
	Err        error         // the cause; may be nil
}

// Error formats e as "op where: message: cause (fix with command)". If the cause is [Replicas], the
// failed replicas follow, one per line if there are several.
func (e *Error) Error() string {
	s := e.Msg
	if s == "" {
		s = e.Kind.String()
	}
	after := ""
	switch cause := e.Err.(type) {
	case nil, *hiddenCause:
	case Replicas:
		after = cause.Error()
		if strings.Contains(after, "\n") {
			after = ":\n" + after
		} else if after != "" {
			after = ": " + after
		}
	default:
		s += ": " + cause.Error()
	}
	if e.Where != "" {
		s = e.Where + ": " + s
	}
	if e.Op != "" {
		s = e.Op + " " + s
	}
	if e.Fix != "" {
		s += " (" + e.Fix + commandClause(e.Command) + ")"
	}
	return s + after
}

// Unwrap returns the cause.
func (e *Error) Unwrap() error { return e.Err }

// Is lets [errors.Is] match a [Kind], as in errors.Is(err, foci.NotFound). errors.Is also matches
// the kinds of causes: an OutcomeUnknown write matches Busy if one replica was busy. Use [KindOf]
// to decide how to handle an error.
func (e *Error) Is(target error) bool {
	k, ok := target.(Kind)
	return ok && k == e.Kind
}

// As lets [errors.As] set a *[Kind].
func (e *Error) As(target any) bool {
	k, ok := target.(*Kind)
	if ok {
		*k = e.Kind
	}
	return ok
}

// Errorf returns an error of kind k. As with [fmt.Errorf], the %w verb wraps a cause.
func Errorf(k Kind, format string, args ...any) error {
	err := fmt.Errorf(format, args...)
	return &Error{Kind: k, Msg: err.Error(), Err: hidden(errors.Unwrap(err))}
}

// KindOf is the kind of the outermost [Error] in err's chain, or [Internal] if
// the chain has none.
func KindOf(err error) Kind {
	if err == nil {
		return Internal // Returning here avoids the heap allocation in kindOf.
	}
	return kindOf(err)
}

func kindOf(err error) Kind {
	k := Internal
	errors.As(err, &k)
	return k
}

// hidden wraps a cause whose text is already in the message. It returns nil if err is nil.
func hidden(err error) error {
	if err == nil {
		return nil
	}
	return &hiddenCause{err}
}

// hiddenCause marks a cause that the message of its Error already contains.
type hiddenCause struct{ err error }

func (h *hiddenCause) Error() string { return h.err.Error() }
func (h *hiddenCause) Unwrap() error { return h.err }

// Cause wraps err for the Err field of an [Error] whose Msg already contains the
// text of err: [errors.Is] and [errors.As] find err, and it is not printed twice.
func Cause(err error) error { return hidden(err) }
