package wire

import (
	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/protocol/codec"
	"github.com/foci-store/foci/internal/protocol/record"
	"github.com/foci-store/foci/internal/protocol/rights"
	"github.com/foci-store/foci/internal/protocol/version"
)

// Store asks a replica to keep a record.
type Store struct {
	Target
	// Seen is the newest timestamp that the sender saw in its version query. Replicas ignore this
	// field, because they cannot verify the claim.
	Seen      int64
	Watermark record.Watermark
	Record    record.Record // payload in the body
	// Repair marks a read repair: a record that some replica already holds. Such a record is allowed to be at or below
	// this replica's watermark, but only if that watermark has not changed since the reader saw it. The Watermark field
	// holds the value that the reader saw.
	Repair bool
	// Held is set on a repair if so many owners hold the record that every quorum includes one of
	// them. A replica accepts such a record even if it has promised a newer ballot; see package
	// promise.
	Held bool
	// Shared marks a manifest record that may refer to an upload of another key, as a copy does.
	Shared bool
	// Access marks a write by a file system, and gives its priority. It is omitted from the
	// encoding when zero. A replica ignores it unless the bucket holds a file system, or the
	// value is [AccessCopy] or [AccessRevocation].
	Access Access
	// Guessed marks a put or remove whose version was chosen without a version query. The replica refuses the record
	// unless it becomes the object's newest record. The field is omitted when false.
	Guessed bool
	// Spread asks the replica's node to store a chunk in all groups of a coded bucket. The node acknowledges when every
	// group has its shard, or when enough groups have a full copy to satisfy the Level field. Both fields are omitted
	// if Spread is false.
	Spread bool
	Level  foci.Level
	// Adds marks a record that adds a new version to the object, although the version's ID is older than the record
	// itself; see [Store.Effect]. It needs the admin right, and is omitted when false.
	Adds bool
	// Ballot is set on a repair if every owner has promised this ballot to the sender. A replica accepts such a record
	// unless it has promised a newer ballot since. Ballot is omitted when zero.
	Ballot foci.Version
	// Recode marks a repair that converts a record to another erasure code. It acts like the Reform field, except that
	// the request fails unless the replica ends up with the sent form, or with a form that satisfies it. Recode and
	// From are omitted if Recode is false.
	Recode bool
	From   record.Shard
	// Admitted reports that another replica has stored the record, so a quota must not refuse it. Unlike the Repair
	// field, it disables no other check. It is omitted from the encoding when false.
	Admitted bool
	// Vouched reports that the sender has checked the record against its lock record; see objectlock.IsVouched. Replicas ignore
	// the field unless the sender is a storage node. It is omitted from the encoding when false.
	Vouched bool
	// LockOptions is omitted from the encoding when zero.
	LockOptions

	// Evidence is the replica's own evidence for the record's time. It is not
	// encoded.
	Evidence version.Evidence
	// Checked reports that this process has run [record.Record.Check]. It is not
	// encoded.
	Checked bool
	// Sums holds the CRC32C of each 64 KiB payload block that this process verified
	// on arrival. A zero or missing sum is unknown. Sums is not encoded.
	Sums []uint32
	// Inherited reports that the record comes from a previous owner in a range
	// transfer. It is not encoded.
	Inherited bool
	// Witnessed reports that this process has stored the record's version in the record's witness; see package witness.
	// It is not encoded.
	Witnessed bool
	// Reform replaces the form of a stored record, even with a form that holds less data. The replica stores nothing
	// unless the record's present form equals the From field. Reform is not encoded.
	Reform bool
}

// Append appends the binary encoding to b.
func (s *Store) Append(b []byte) []byte {
	b = codec.AppendU64(s.append(b), uint64(s.Seen))
	b = s.Watermark.Append(codec.AppendBool(b, s.Repair))
	b = codec.AppendBool(codec.AppendBool(s.Record.Append(b), s.Held), s.Shared)
	// An optional field is encoded if that field or a later field is set.
	admitted := s.Admitted || s.Vouched
	recode := s.Recode || admitted
	ballot := !s.Ballot.IsZero() || recode
	adds := s.Adds || ballot
	spread := s.Spread || adds
	guessed := s.Guessed || spread
	locks := s.LockOptions != LockOptions{} || guessed
	if s.Access != AccessObject || locks {
		b = append(b, byte(s.Access))
	}
	if locks {
		b = codec.AppendBool(s.Lock.Append(append(b, 1)), s.Bypass)
	}
	if guessed {
		b = codec.AppendBool(b, s.Guessed)
	}
	if spread {
		b = codec.AppendBool(b, s.Spread)
	}
	if s.Spread {
		b = append(b, byte(s.Level))
	}
	if adds {
		b = codec.AppendBool(b, s.Adds)
	}
	if ballot {
		b = codec.AppendVersion(codec.AppendBool(b, true), s.Ballot)
	}
	if recode {
		b = codec.AppendBool(b, s.Recode)
	}
	if s.Recode {
		b = s.From.Append(b)
	}
	if admitted {
		b = codec.AppendBool(b, s.Admitted)
	}
	if s.Vouched {
		b = codec.AppendBool(b, true)
	}
	return b
}

// Effect is like [record.Record.Effect], but takes the Adds field into account. Without that field, a new version whose
// ID the caller has chosen would look like an existing version that is stored again. It would then bypass the quota and
// could use the disk's reserve.
func (s *Store) Effect() record.Effect {
	if s.Adds && s.Record.Op == record.OpVersion {
		return record.Adds
	}
	return s.Record.Effect()
}

// Decode reads the encoding that Append writes.
func (s *Store) Decode(r *codec.Reader) {
	s.decode(r)
	s.Seen = r.I64()
	s.Repair = r.Bool()
	s.Watermark.Decode(r)
	s.Record.Decode(r)
	s.Held = r.More() && r.Bool()
	s.Shared = r.More() && r.Bool()
	if s.Access = AccessObject; r.More() {
		if a := Access(r.U8()); a <= AccessRevocation { // an unknown value grants nothing
			s.Access = a
		}
	}
	s.Ballot, s.Recode, s.From, s.Admitted, s.Vouched = foci.Version{}, false, record.Shard{}, false, false
	if s.LockOptions, s.Guessed, s.Spread, s.Level, s.Adds = (LockOptions{}), false, false, 0, false; r.More() && r.U8() == 1 {
		s.Lock.Decode(r)
		s.Bypass = r.Bool()
		s.Guessed = readOptional(r)
		if s.Spread = readOptional(r); s.Spread {
			if s.Level = foci.Level(r.U8()); s.Level > foci.All {
				r.Fail()
			}
		}
		s.Adds = readOptional(r)
		if readOptional(r) {
			s.Ballot = r.Version()
		}
		if s.Recode = readOptional(r); s.Recode {
			s.From.Decode(r)
		}
		s.Admitted = readOptional(r)
		s.Vouched = readOptional(r)
	}
	s.Checked, s.Inherited, s.Witnessed, s.Reform = false, false, false, false
}

// Access says whether a write comes from a file system, and which priority it has when space is short.
type Access uint8

// The kinds of access, from the lowest priority to the highest.
const (
	AccessObject   Access = 0 // an ordinary write, which a file system's bucket refuses
	AccessData     Access = 1 // file content
	AccessAccepted Access = 2 // file content that the file system has already accepted from an application
	AccessMetadata Access = 3 // a write that the file system needs in order to delete files
)

// AccessCopy marks a copy of stored data that a read or a delete depends on. It is valid in every bucket,
// but only for a repair or a chunk.
const AccessCopy Access = 4

// AccessRevocation marks a write that may take access away or lower a limit. It is valid only for the records that
// reserved.MayRevoke lists.
const AccessRevocation Access = 5

// StoreReply acknowledges that the record is fsynced and visible, in a form that satisfies the form that was
// sent; see [record.Shard.Satisfies].
type StoreReply struct {
	Epoch foci.Epoch
	Clock int64
	Dup   bool // Dup reports whether the replica already had the record.
}

// Append appends the binary encoding to b.
func (s *StoreReply) Append(b []byte) []byte {
	return codec.AppendBool(codec.AppendU64(codec.AppendU64(b, uint64(s.Epoch)), uint64(s.Clock)), s.Dup)
}

// Decode reads the encoding that Append writes.
func (s *StoreReply) Decode(r *codec.Reader) {
	s.Epoch = foci.Epoch(r.U64())
	s.Clock = r.I64()
	s.Dup = r.Bool()
}

// About returns the ID of the object or chunk.
func (s *Store) About() foci.ID { return s.Record.ID }

func (s *Store) needs() Need {
	if s.Adds { // This needs the admin right, because an inserted version can have any time, and gets no default retention.
		return Need{Op: rights.Write | rights.Admin, Verb: "insert versions into", Bucket: s.Record.Name.Bucket}
	}
	return Need{Op: rights.Write, Verb: "write", Bucket: s.Record.Name.Bucket}
}

// Have is a request that asks whether a replica holds a version. A sender checks this before it sends a body again.
type Have struct {
	Target
	ID      foci.ID
	Version foci.Version
	Hash    record.Hash
	Scope
	// Shard is the form that the sender would store. The replica reports the record only if its own form satisfies
	// that form. The field is omitted from the encoding for a full copy.
	Shard record.Shard
}

// Append appends the binary encoding to b.
func (h *Have) Append(b []byte) []byte {
	b = append(h.append(b), h.ID[:]...)
	b = h.appendScope(append(codec.AppendVersion(b, h.Version), h.Hash[:]...))
	if !h.Shard.IsFull() {
		b = h.Shard.Append(codec.AppendBool(b, true))
	}
	return b
}

// Decode reads the encoding that Append writes.
func (h *Have) Decode(r *codec.Reader) {
	h.decode(r)
	r.Fixed(h.ID[:])
	h.Version = r.Version()
	r.Fixed(h.Hash[:])
	h.decodeScope(r)
	if h.Shard = (record.Shard{}); readOptional(r) {
		h.Shard.Decode(r)
	}
}

// HaveState is the state of a record, as reported in response to Have.
type HaveState uint8

// The states that a response to Have can report.
const (
	HaveNo         HaveState = 0
	HaveInProgress HaveState = 1 // received, not yet fsynced
	HaveStored     HaveState = 2 // fsynced and visible: as good as an acknowledgement
	HaveConflict   HaveState = 3 // the replica has this version with different content
)

// HaveReply is the response to Have.
type HaveReply struct {
	Epoch foci.Epoch
	State HaveState
}

// Append appends the binary encoding to b.
func (h *HaveReply) Append(b []byte) []byte {
	return append(codec.AppendU64(b, uint64(h.Epoch)), byte(h.State))
}

// Decode reads the encoding that Append writes.
func (h *HaveReply) Decode(r *codec.Reader) {
	h.Epoch = foci.Epoch(r.U64())
	h.State = HaveState(r.U8())
	if h.State > HaveConflict {
		r.Fail()
	}
}

// About returns the ID of the object or chunk.
func (h *Have) About() foci.ID { return h.ID }

func (h *Have) needs() Need {
	n := h.reads(h.ID)
	n.Or = rights.Write // a writer may ask whether its record has arrived
	return n
}
