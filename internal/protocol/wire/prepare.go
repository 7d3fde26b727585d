package wire

import (
	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/protocol/codec"
	"github.com/foci-store/foci/internal/protocol/record"
	"github.com/foci-store/foci/internal/protocol/rights"
	"github.com/foci-store/foci/internal/protocol/version"
)

// Prepare is the first phase of a compare-and-set. It asks a replica to return
// its state of the object and to promise that it will reject records older than
// Ballot. With a zero Ballot, the replica returns its state and promises
// nothing.
type Prepare struct {
	Target
	ID     foci.ID
	Ballot foci.Version
	Limit  uint32 // entries in the reply; at most MaxFetchEntries
	Scope
	// Anchor is the key of another object in the bucket of a file system. If it is set, a replica asks that object's
	// owners for evidence of a ballot that is ahead of its clock. Anchor is omitted from the encoding when empty.
	Anchor string
	// Trial is omitted from the encoding unless Trial.Asked is set.
	Trial Trial

	// Evidence is the replica's own evidence for the ballot's time. It is not
	// encoded.
	Evidence version.Evidence
}

// Trial describes the record that a proposer wants to store in a bucket with object lock; see [PrepareReply.PassedTrial].
type Trial struct {
	Asked bool
	// Manifest, Length and Size are those of a new version's [record.Entry].
	Manifest bool
	Length   uint32
	Size     uint64
	// Clears, if not zero, describes a tombstone instead. It is the ID of the version that the tombstone erases.
	Clears foci.Version
}

// Append appends the binary encoding to b.
func (p *Prepare) Append(b []byte) []byte {
	b = codec.AppendVersion(append(p.append(b), p.ID[:]...), p.Ballot)
	b = p.appendScope(codec.AppendU32(b, p.Limit))
	if p.Anchor != "" || p.Trial.Asked {
		b = codec.AppendString(append(b, 1), p.Anchor)
	}
	if t := &p.Trial; t.Asked {
		b = codec.AppendU64(codec.AppendU32(codec.AppendBool(append(b, 1), t.Manifest), t.Length), t.Size)
		b = codec.AppendVersion(b, t.Clears)
	}
	return b
}

// Decode reads the encoding that Append writes.
func (p *Prepare) Decode(r *codec.Reader) {
	p.decode(r)
	r.Fixed(p.ID[:])
	p.Ballot = r.Version()
	p.Limit = min(r.U32(), MaxFetchEntries)
	p.decodeScope(r)
	if p.Anchor = ""; r.More() && r.U8() == 1 {
		p.Anchor = r.String(foci.MaxKeyLen)
	}
	if p.Trial = (Trial{}); readOptional(r) {
		p.Trial = Trial{Asked: true, Manifest: r.Bool(), Length: r.U32(), Size: r.U64(), Clears: r.Version()}
	}
}

// PrepareReply is a promise. It carries the replica's state and its log from
// the base onward, all of which is durable.
type PrepareReply struct {
	Epoch foci.Epoch
	Clock int64
	Promises
	// Outbid reports that the replica has promised or stored a version newer than
	// the ballot. Promised is then that version, and ReplicaState is not set.
	Outbid       bool
	ReplicaState record.ReplicaState
	Name         foci.Name
	Entries      []FetchedEntry // Entries have no payloads. The first is the base, with its metadata. See AddFenced.
	More         bool           // there are more entries than the Limit
	// PassedTrial reports that the replica has exactly the request's layout, and that its quotas and its disk have room
	// for the version in [Prepare.Trial]. For a tombstone, it reports two things. First, the replica has no version of
	// the object other than Trial.Clears. Second, no other record occupies the record version that the erasure of
	// Trial.Clears would get. It is omitted from the encoding when false.
	PassedTrial bool
	// VersionSum is the digest of the object's version set, if a tombstone has passed the trial.
	VersionSum record.Hash
}

// Append appends the binary encoding to b.
func (p *PrepareReply) Append(b []byte) []byte {
	b = codec.AppendU64(codec.AppendU64(b, uint64(p.Epoch)), uint64(p.Clock))
	b = p.ReplicaState.Append(codec.AppendBool(p.Promises.append(b), p.Outbid))
	b = codec.AppendString(codec.AppendString(b, p.Name.Bucket), p.Name.Key)
	if b = appendEntries(b, p.More, p.Entries); p.PassedTrial {
		b = append(codec.AppendBool(b, true), p.VersionSum[:]...)
	}
	return b
}

// Decode reads the encoding that Append writes.
func (p *PrepareReply) Decode(r *codec.Reader) {
	p.Epoch = foci.Epoch(r.U64())
	p.Clock = r.I64()
	p.Promises.decode(r)
	p.Outbid = r.Bool()
	p.ReplicaState.Decode(r)
	p.Name.Bucket = r.String(foci.MaxBucketLen)
	p.Name.Key = r.String(foci.MaxKeyLen)
	p.More, p.Entries = decodeEntries(r)
	p.PassedTrial, p.VersionSum = readOptional(r), record.Hash{}
	if p.PassedTrial {
		r.Fixed(p.VersionSum[:])
	}
}

// About returns the ID of the object.
func (p *Prepare) About() foci.ID { return p.ID }

// needs reports that a Prepare requires write permission. A writer may see the object's state, as
// with a [Query] for a write.
func (p *Prepare) needs() Need {
	n := p.reads(p.ID)
	n.Op, n.Verb = rights.Write, "write"
	return n
}

// AddFenced prepends a record that is older than the base and has fencing
// tokens that the base lacks.
func (p *PrepareReply) AddFenced(e []FetchedEntry) {
	if len(p.Entries) == MaxFetchEntries {
		p.Entries, p.More = p.Entries[:MaxFetchEntries-1], true
	}
	p.Entries = append(e[:len(e):len(e)], p.Entries...)
}
