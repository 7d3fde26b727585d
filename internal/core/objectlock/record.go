package objectlock

import (
	"bytes"
	"crypto/sha256"
	"encoding/hex"
	"encoding/json"
	"slices"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/protocol/codec"
	"github.com/foci-store/foci/internal/protocol/record"
	"github.com/foci-store/foci/internal/protocol/rights"
)

// RecordName returns the name of a version's lock record.
func RecordName(n foci.Name, version foci.Version) foci.Name {
	id := foci.ObjectID(n)
	return foci.Name{Bucket: rights.LocksOf(n.Bucket), Key: hex.EncodeToString(codec.AppendVersion(id[:sha256.Size], version))}
}

// ParseKey is the inverse of [RecordName] for the record's key. The key has only the first half of the object's ID, so the
// second half of the result is zero.
func ParseKey(key string) (object foci.ID, version foci.Version, ok bool) {
	b, err := hex.DecodeString(key)
	if err != nil || len(b) != len(codec.AppendVersion(object[:sha256.Size:sha256.Size], version)) {
		return object, version, false
	}
	copy(object[:], b[:sha256.Size])
	return object, codec.NewReader(b[sha256.Size:]).Version(), true
}

// subjectFormat is the first byte of a lock record's metadata.
const subjectFormat = 1

// subjectMeta returns the metadata of a lock record, which names the version. The record's own key is a hash.
func subjectMeta(key string, id foci.Version) []byte {
	return append(codec.AppendVersion([]byte{subjectFormat}, id), key...)
}

// Subject returns the key and the version ID that a lock record protects, given the record's content metadata (see
// [record.ContentMeta]). It reports false for a record without metadata. Releases before 0.5.0 stored such records.
func Subject(meta []byte) (key string, id foci.Version, ok bool) {
	fixed := len(subjectMeta("", id))
	if len(meta) <= fixed || len(meta) > fixed+foci.MaxKeyLen || meta[0] != subjectFormat {
		return "", id, false
	}
	if id = codec.NewReader(meta[1:fixed]).Version(); id.IsZero() {
		return "", id, false
	}
	return string(meta[fixed:]), id, true
}

// Record is the content of a lock record. A missing record is like the zero value.
type Record struct {
	Lock record.Lock
	// Requested is the lock that the version's writer asked for. A replica uses it to recognize a lock record that was
	// created for the same write.
	Requested record.Lock
	// Content is the version's fingerprint. It is zero for a delete marker. For a version that was written
	// before the bucket had object lock, it is zero until the first lock.
	Content Fingerprint
	// Seen is zero if Content was set when the version was written. Otherwise it is the fingerprint of the records that
	// replicas have accepted for the version, or [mixed] if those records differ. Such a record may still be on its way
	// to a log.
	Seen     Fingerprint
	Key      KeyID  // Key, if not zero, names the data key that hides both fingerprints.
	Revision uint64 // Revision counts the changes by [NewChange].
	Released bool   // Released reports that replicas may erase the version.
}

const recordFormat = 1

// Append appends the binary encoding to b.
func (r *Record) Append(b []byte) []byte {
	b = r.Requested.Append(r.Lock.Append(append(b, recordFormat)))
	return codec.AppendBool(codec.AppendU64(slices.Concat(b, r.Content[:], r.Seen[:], r.Key[:]), r.Revision), r.Released)
}

// Decode reads the encoding that Append writes.
func (r *Record) Decode(from *codec.Reader) {
	if from.U8() != recordFormat {
		from.Fail()
	}
	r.Lock.Decode(from)
	r.Requested.Decode(from)
	from.Fixed(r.Content[:])
	from.Fixed(r.Seen[:])
	from.Fixed(r.Key[:])
	if r.Revision, r.Released = from.U64(), from.Bool(); from.More() {
		from.Fail()
	}
}

// isBound reports whether the lock record already determines the version's content.
func (r *Record) isBound() bool { return r.Content != Fingerprint{} }

// Fingerprint identifies the parts of a version that must not change. It is a SHA-256 hash, because a
// client can construct collisions of a record's own hash.
type Fingerprint [sha256.Size]byte

// mixed is a fingerprint that matches no content.
var mixed = Fingerprint{1}

// FingerprintOf returns the fingerprint of a complete, valid record that holds a version. It covers the decompressed
// content, because two attempts to store one version may compress the content differently.
func FingerprintOf(r *record.Record) (f Fingerprint) {
	content, err := r.Content()
	if err != nil {
		content = r.Payload // The payload is shorter than r.Size, so it cannot match any valid content.
	}
	h, _ := record.VersionHeaderOf(r.Meta) // the record is valid
	b := codec.AppendVersion(codec.AppendVersion([]byte{byte(r.Op)}, h.ID), h.Written)
	b = codec.AppendBool(codec.AppendBool(codec.AppendBool(b, h.Null), r.Manifest), r.Encryption.IsCustomer())
	b = codec.AppendBytes(codec.AppendU64(b, r.Size), fixedMeta(record.ContentMeta(r.Op, r.Meta)))
	sum := sha256.New()
	_, _ = sum.Write(b) // never fails
	_, _ = sum.Write(content)
	sum.Sum(f[:0])
	return f
}

// fixedMeta encodes the part of a version's metadata that must not change. S3 allows changing the tags and
// the ACL of a locked version, and the gateway stores them as two strings in a JSON object. All other
// metadata is fixed, because readers may need it to decode or decrypt the content.
func fixedMeta(meta []byte) (fixed []byte) {
	if len(meta) == 0 {
		return nil
	}
	whole := append([]byte{0}, meta...)
	d := json.NewDecoder(bytes.NewReader(meta))
	if open, err := d.Token(); err != nil || open != json.Delim('{') || !json.Valid(meta) {
		return whole
	}
	for d.More() {
		var value json.RawMessage
		token, err := d.Token()
		name, ok := token.(string)
		if err != nil || !ok || d.Decode(&value) != nil {
			return whole
		}
		if name != "tags" && name != "s3_acl" || value[0] != '"' {
			fixed = codec.AppendBytes(codec.AppendString(append(fixed, 1), name), value)
		}
	}
	return fixed
}
