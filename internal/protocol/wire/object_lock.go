package wire

import (
	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/protocol/codec"
	"github.com/foci-store/foci/internal/protocol/record"
	"github.com/foci-store/foci/internal/protocol/rights"
)

// ObjectLock asks one of an object's replicas to read or change the lock of a version. The replica
// runs the quorum operation itself, because only storage nodes may change lock records.
type ObjectLock struct {
	Target
	Name    foci.Name
	Version foci.Version // the version ID
	Action  LockAction
	Lock    record.Lock // Lock has the new retention or the new legal hold.
	Bypass  bool        // Bypass allows shortening a governance retention, or deleting a version in spite of one.
	// Revision is the [ObjectLockReply.Revision] that the change is based on. The replica fails with
	// PreconditionFailed if the lock has changed since, so that a delayed request cannot undo a later one.
	Revision uint64
}

// LockAction is the operation of an [ObjectLock] request.
type LockAction uint8

// The operations.
const (
	ReadLock     LockAction = 0
	SetRetention LockAction = 1
	SetLegalHold LockAction = 2
	// CheckDeletion is like ReadLock, but fails if the lock forbids deleting the version.
	CheckDeletion LockAction = 3
)

// Changes reports whether the operation changes the lock.
func (a LockAction) Changes() bool { return a == SetRetention || a == SetLegalHold }

// Append appends the binary encoding to b.
func (m *ObjectLock) Append(b []byte) []byte {
	b = codec.AppendString(codec.AppendString(m.append(b), m.Name.Bucket), m.Name.Key)
	b = m.Lock.Append(append(codec.AppendVersion(b, m.Version), byte(m.Action)))
	return codec.AppendU64(codec.AppendBool(b, m.Bypass), m.Revision)
}

// Decode reads the encoding that Append writes.
func (m *ObjectLock) Decode(r *codec.Reader) {
	m.decode(r)
	m.Name.Bucket, m.Name.Key = r.String(foci.MaxBucketLen), r.String(foci.MaxKeyLen)
	m.Version, m.Action = r.Version(), LockAction(r.U8())
	m.Lock.Decode(r)
	m.Bypass, m.Revision = r.Bool(), r.U64()
	if m.Action > CheckDeletion || m.Action == SetLegalHold && m.Lock.Hold == 0 {
		r.Fail()
	}
}

// About returns the ID of the object.
func (m *ObjectLock) About() foci.ID { return foci.ObjectID(m.Name) }

// needs returns the right to read. The handler checks the further rights that a change needs.
func (m *ObjectLock) needs() Need {
	return Need{Op: rights.Read, Verb: "use object lock in", Bucket: m.Name.Bucket}
}

// ObjectLockReply is the response to ObjectLock. It has the lock after the operation.
type ObjectLockReply struct {
	Epoch    foci.Epoch
	Lock     record.Lock
	Revision uint64 // Revision counts the changes of the lock.
}

// Append appends the binary encoding to b.
func (m *ObjectLockReply) Append(b []byte) []byte {
	return codec.AppendU64(m.Lock.Append(codec.AppendU64(b, uint64(m.Epoch))), m.Revision)
}

// Decode reads the encoding that Append writes.
func (m *ObjectLockReply) Decode(r *codec.Reader) {
	m.Epoch = foci.Epoch(r.U64())
	m.Lock.Decode(r)
	m.Revision = r.U64()
}

// LockOptions are the fields of a [Store] that concern object lock.
type LockOptions struct {
	// Lock applies if the record creates a version with content. If its mode is zero, the bucket's
	// default retention applies.
	Lock record.Lock
	// Bypass allows erasing a version under governance retention. It needs the admin right.
	Bypass bool
}

// NoObjectLockError returns the error for a request that needs object lock in a bucket without it.
func NoObjectLockError(bucket string) error {
	bucket = foci.Clip(bucket)
	return &foci.Error{Kind: foci.Invalid, Msg: "bucket " + bucket + " does not have object lock", Fix: "enable object lock for the bucket first"}
}
