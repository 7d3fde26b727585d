package claims

import (
	"bytes"
	"encoding/hex"
	"slices"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/core/mutant"
	"github.com/foci-store/foci/internal/protocol/codec"
	"github.com/foci-store/foci/internal/protocol/rights"
)

const (
	// MaxClaims is the number of claims at which an upload cannot be shared with another object.
	MaxClaims = 1000

	// maxStored limits the number of claims in a record. The room above MaxClaims is for manifest records that cannot
	// fall back to copying the content, such as confirmations and restored manifest records.
	maxStored = 2 * MaxClaims

	recordFormat = 1
	claimSize    = len(foci.ID{}) + 8 + 8
)

// Upload identifies the chunks of one manifest.
type Upload struct {
	Bucket string
	ID     foci.UploadID
}

// RecordName returns the name of the upload's reference record.
func (u Upload) RecordName() foci.Name {
	return foci.Name{Bucket: rights.ReferencesOf(u.Bucket), Key: hex.EncodeToString(u.ID[:])}
}

func (u Upload) firstChunk() foci.ID { return foci.ChunkID(u.Bucket, u.ID, 0) }

// Claim says that an object may reference an upload.
type Claim struct {
	// Object is the object's ID. The zero ID stands for the upload's origin, because a replica does not know the
	// origin's ID when it admits a copy.
	Object foci.ID
	// Closing is zero while the claim is active. A collector sets it to a random number before it asks the object's
	// replicas whether they reference the upload.
	Closing uint64
	// HeldSince, if not zero, is the time in Unix nanoseconds at which an unfinished multipart
	// upload included these chunks. Object is then the upload's [Holder].
	HeldSince int64
}

// Record is the content of a reference record. The claims are sorted by object.
type Record struct{ Claims []Claim }

// implied returns the record that a missing record stands for.
func implied() Record { return Record{Claims: []Claim{{}}} }

// hasOnlyOrigin reports whether the record has only the implied claim. A collector writes such a record when it marks
// that claim as closing, so the record does not prove that the chunks are complete.
func (r *Record) hasOnlyOrigin() bool { return len(r.Claims) == 1 && r.Claims[0].Object == foci.ID{} }

// Holder returns the ID under which a multipart upload to n holds the chunks of its copied parts. No object has this
// ID, because a valid key contains no NUL. Manifest records and other uploads of the same key therefore cannot release
// this claim.
func Holder(n foci.Name, multipart string) foci.ID {
	if !mutant.On(mutant.HeldByKey) {
		n.Key += "\x00" + multipart
	}
	return foci.ObjectID(n)
}

// IsDead reports whether the upload's chunks may be freed.
func (r *Record) IsDead() bool { return len(r.Claims) == 0 }

func (r *Record) find(object foci.ID) (int, bool) {
	return slices.BinarySearchFunc(r.Claims, object, func(c Claim, id foci.ID) int { return bytes.Compare(c.Object[:], id[:]) })
}

// Append appends the binary encoding to b.
func (r *Record) Append(b []byte) []byte {
	b = codec.AppendU32(append(b, recordFormat), uint32(len(r.Claims)))
	for i := range r.Claims {
		c := &r.Claims[i]
		b = codec.AppendU64(codec.AppendU64(append(b, c.Object[:]...), c.Closing), uint64(c.HeldSince))
	}
	return b
}

// ParseRecord decodes a reference record. It fails with Corrupt.
func ParseRecord(b []byte) (Record, error) {
	var d decoder
	if err := codec.Unmarshal(b, &d); err != nil || len(b) != 5+len(d.Claims)*claimSize {
		return Record{}, foci.Errorf(foci.Corrupt, "the reference record of %d bytes is malformed or has an unknown format", len(b))
	}
	return d.Record, nil
}

type decoder struct{ Record }

func (d *decoder) Decode(r *codec.Reader) {
	if r.U8() != recordFormat {
		r.Fail()
	}
	d.Claims = make([]Claim, r.Count(maxStored, claimSize))
	for i := range d.Claims {
		c := &d.Claims[i]
		r.Fixed(c.Object[:])
		c.Closing, c.HeldSince = r.U64(), r.I64()
		if i > 0 && bytes.Compare(d.Claims[i-1].Object[:], c.Object[:]) >= 0 {
			r.Fail()
		}
	}
}
