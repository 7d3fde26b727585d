package wire

import (
	"math"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/protocol/codec"
	"github.com/foci-store/foci/internal/protocol/rights"
)

// MaxChanges is the largest number of records in a [ChangesReply] or a [Locate].
const MaxChanges = 512

// LogPosition is a position in one backend's log. Later positions are higher, and zero is the start of the log.
type LogPosition uint64

// LogEnd, as [LogCursor.Next], asks for the cursor at the end of the log.
const LogEnd LogPosition = math.MaxUint64

// LogCursor says how far a follower has read a backend's log. A record's arrival is the position at which the
// backend first stored the record.
type LogCursor struct {
	Birth foci.Birth  // Birth is the disk generation to which the positions belong.
	Next  LogPosition // Next is the position at which reading continues.
	// Base is at most the Next field. The follower has read every record that arrived before Base. A record that
	// arrived later may still be unread, because compaction may have moved it past the position in Next.
	Base LogPosition
}

// Append appends the binary encoding to b.
func (c *LogCursor) Append(b []byte) []byte {
	return codec.AppendU64(codec.AppendU64(append(b, c.Birth[:]...), uint64(c.Next)), uint64(c.Base))
}

// Decode reads the encoding that Append writes.
func (c *LogCursor) Decode(r *codec.Reader) {
	r.Fixed(c.Birth[:])
	if c.Next, c.Base = LogPosition(r.U64()), LogPosition(r.U64()); c.Base > c.Next {
		r.Fail()
	}
}

// Changes asks a backend for the next records of a bucket in its log. Only a backend that is in sync responds.
type Changes struct {
	Target
	Bucket string
	Prefix string
	Locks  bool // Locks also asks for the bucket's lock records.
	From   LogCursor
}

// Append appends the binary encoding to b.
func (q *Changes) Append(b []byte) []byte {
	b = codec.AppendString(codec.AppendString(q.append(b), q.Bucket), q.Prefix)
	return q.From.Append(codec.AppendBool(b, q.Locks))
}

// Decode reads the encoding that Append writes.
func (q *Changes) Decode(r *codec.Reader) {
	q.decode(r)
	q.Bucket, q.Prefix, q.Locks = r.String(foci.MaxBucketLen), r.String(foci.MaxKeyLen), r.Bool()
	q.From.Decode(r)
}

// About returns zero, because the request is for the whole backend.
func (q *Changes) About() foci.ID { return foci.ID{} }

func (q *Changes) needs() Need { return followNeed(q.Bucket, q.Locks) }

func followNeed(bucket string, locks bool) Need {
	return Need{Op: rights.Read, AndAdmin: locks, Verb: "follow the changes of", Bucket: bucket}
}

// ChangesReply is the response to Changes.
type ChangesReply struct {
	Epoch   foci.Epoch
	Records []Changed
	Cursor  LogCursor // Cursor continues after Records.
	// Drained reports that the follower has now read every record that the backend had when the request arrived.
	Drained bool
	// Lost reports that the backend cannot list some unread records: they are damaged, or were destroyed as tombstones,
	// or belonged to another disk generation. The records may be of any bucket.
	Lost bool
	// Watermarks is a sum over the watermarks of the backend's token ranges. The total of a group changes when the group
	// destroys tombstones.
	Watermarks uint64
}

// Append appends the binary encoding to b.
func (a *ChangesReply) Append(b []byte) []byte {
	b = a.Cursor.Append(appendChanged(codec.AppendU64(b, uint64(a.Epoch)), a.Records))
	return codec.AppendU64(codec.AppendBool(codec.AppendBool(b, a.Drained), a.Lost), a.Watermarks)
}

// Decode reads the encoding that Append writes.
func (a *ChangesReply) Decode(r *codec.Reader) {
	a.Epoch, a.Records = foci.Epoch(r.U64()), decodeChanged(r)
	a.Cursor.Decode(r)
	a.Drained, a.Lost, a.Watermarks = r.Bool(), r.Bool(), r.U64()
}

// ChangeKind describes a record's effect on its object.
type ChangeKind uint8

// The kinds of changes. The numbers are also those of client.ChangeKind.
const (
	ChangePut ChangeKind = iota + 1
	ChangeRemove
	ChangeDeleteMarker
	ChangeVersionUpdate
	ChangeVersionDelete // The record is an Erasure.
	ChangeLock          // The record is a lock record.
)

// Changed describes one record in a log.
type Changed struct {
	Key     string // Key is the record's key.
	Subject string // Subject is the key of the locked object, if the record is a lock record.
	Kind    ChangeKind
	Record  foci.Version // Record is the record's version.
	// At orders the changes of a key. It differs from the Record field for a fact, and for a record that only stores
	// existing content again under a new ballot.
	At       foci.Version
	ID       foci.Version // ID is the version ID, or zero for unversioned content.
	Size     uint64
	Fact     bool // Fact reports that the record is a Keep or an Erasure.
	Null     bool
	AndOlder bool
}

// ObjectID returns the ID of the record, which belongs to a feed of the given bucket.
func (c *Changed) ObjectID(bucket string) foci.ID {
	if c.Kind == ChangeLock {
		bucket = rights.LocksOf(bucket)
	}
	return foci.ObjectID(foci.Name{Bucket: bucket, Key: c.Key})
}

// minChangedSize is a lower bound on the length of an encoded Changed.
const minChangedSize = 1 + 3*16 + 8 + 3

func appendChanged(b []byte, all []Changed) []byte {
	b = codec.AppendU32(b, uint32(len(all)))
	for i := range all {
		c := &all[i]
		b = append(codec.AppendString(codec.AppendString(b, c.Key), c.Subject), byte(c.Kind))
		b = codec.AppendU64(codec.AppendVersion(codec.AppendVersion(codec.AppendVersion(b, c.Record), c.At), c.ID), c.Size)
		b = codec.AppendBool(codec.AppendBool(codec.AppendBool(b, c.Fact), c.Null), c.AndOlder)
	}
	return b
}

func decodeChanged(r *codec.Reader) (all []Changed) {
	for range r.Count(MaxChanges, minChangedSize) {
		c := Changed{Key: r.String(foci.MaxKeyLen), Subject: r.String(foci.MaxKeyLen), Kind: ChangeKind(r.U8())}
		c.Record, c.At, c.ID, c.Size = r.Version(), r.Version(), r.Version(), r.U64()
		if c.Fact, c.Null, c.AndOlder = r.Bool(), r.Bool(), r.Bool(); c.Kind < ChangePut || c.Kind > ChangeLock {
			r.Fail()
		}
		all = append(all, c)
	}
	return all
}

// Locate asks whether a backend holds the given records of a bucket, and whether they arrived before a given cursor.
// Only a backend that is in sync responds.
type Locate struct {
	Target
	Bucket  string
	Settled LogCursor // The follower has handled every record that arrived before Settled.Base.
	Records []Changed
}

// Append appends the binary encoding to b.
func (q *Locate) Append(b []byte) []byte {
	return appendChanged(q.Settled.Append(codec.AppendString(q.append(b), q.Bucket)), q.Records)
}

// Decode reads the encoding that Append writes.
func (q *Locate) Decode(r *codec.Reader) {
	q.decode(r)
	q.Bucket = r.String(foci.MaxBucketLen)
	q.Settled.Decode(r)
	q.Records = decodeChanged(r)
}

// About returns zero, because the request is for the whole backend.
func (q *Locate) About() foci.ID { return foci.ID{} }

func (q *Locate) needs() Need {
	locks := false
	for i := range q.Records {
		locks = locks || q.Records[i].Kind == ChangeLock
	}
	return followNeed(q.Bucket, locks)
}

// Presence says whether a replica has a record.
type Presence uint8

// The responses about a record.
const (
	Absent  Presence = iota
	Covered          // The record is absent, but may have been destroyed with a tombstone.
	Present          // The replica has the record, or a record that replaces it.
	Settled          // The record is present, and arrived before [Locate.Settled].
)

// Located is the response to Locate.
type Located struct {
	Epoch   foci.Epoch
	Records []Presence // Records has the order of the request.
}

// Append appends the binary encoding to b.
func (a *Located) Append(b []byte) []byte {
	b = codec.AppendU32(codec.AppendU64(b, uint64(a.Epoch)), uint32(len(a.Records)))
	for _, p := range a.Records {
		b = append(b, byte(p))
	}
	return b
}

// Decode reads the encoding that Append writes.
func (a *Located) Decode(r *codec.Reader) {
	a.Epoch, a.Records = foci.Epoch(r.U64()), nil
	for range r.Count(MaxChanges, 1) {
		p := Presence(r.U8())
		if p > Settled {
			r.Fail()
		}
		a.Records = append(a.Records, p)
	}
}
