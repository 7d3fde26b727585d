package wire

import (
	"slices"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/protocol/codec"
	"github.com/foci-store/foci/internal/protocol/record"
	"github.com/foci-store/foci/internal/protocol/rights"
)

// These constants limit a listing.
const (
	// MaxListed is the maximum number of keys in one ListReply. It fits a client's
	// page of 1,000 keys, one more key to detect a further page, and some removed
	// keys.
	MaxListed = 1024
	// defaultListed is the limit used when a request's limit is zero or too high.
	defaultListed = 1000
	// MaxListedMeta is the maximum bytes of metadata in one ListReply. The metadata and the keys
	// together fit within [MaxHeader].
	MaxListedMeta = 512 << 10
)

// List asks one backend for a bucket's keys in sorted order, starting after a given key. The
// response includes tombstones, unless the request sets [ListMayOmit].
type List struct {
	Target
	Bucket string
	Prefix string
	After  string // exclusive; "" = from the beginning
	Limit  uint32 // Limit is the maximum number of keys. 0 or more than MaxListed means 1000.

	// Delimiter groups the keys that are equal up to its first occurrence after
	// Prefix. For each group, the backend returns only the first key that is not
	// removed. That key represents the common prefix. If Delimiter is empty, or
	// the replica is too old to know it, all keys are returned.
	Delimiter string
	Removed   bool // a removed key may also represent a common prefix

	// Describe selects the keys whose metadata is also returned.
	Describe Share
	Mode     ListMode
}

// ListMode is a set of options for a listing.
type ListMode uint8

// The options.
const (
	// ListHeaders puts the encoded [record.VersionHeader] before the metadata of each described key
	// whose base is versioned.
	ListHeaders ListMode = 1 << iota
	// ListNoMeta describes only keys whose base is versioned, and omits their content metadata.
	ListNoMeta
	// ListMarkers treats a key whose current version is a delete marker as existing.
	ListMarkers
	// ListMayOmit allows the backend to omit the keys that do not count as existing; see [ListReply.Omitted].
	ListMayOmit
	// ListPartial allows a backend to respond while it is merging token ranges. The requester ignores those ranges.
	ListPartial
)

// Shows reports whether an object counts as existing in this mode.
func (m ListMode) Shows(v *record.ReplicaState) bool {
	return v.Exists() || m&ListMarkers != 0 && v.BaseOp == record.OpMarker
}

// Share selects a subset of the keys. A client asks two replicas for half of
// the metadata each, so that neither has to read all of it.
type Share uint8

// The possible shares. The lowest bit of an object's ID determines the share of its key.
const (
	FirstHalf  Share = 1
	SecondHalf Share = 2
	AllKeys          = FirstHalf | SecondHalf
)

// Has reports whether the object with the given ID belongs to the share.
func (s Share) Has(id *foci.ID) bool { return s>>(id[len(id)-1]&1)&1 == 1 }

// Append appends the binary encoding to b.
func (l *List) Append(b []byte) []byte {
	b = codec.AppendString(codec.AppendString(l.append(b), l.Bucket), l.Prefix)
	b = codec.AppendU32(codec.AppendString(b, l.After), l.Limit)
	b = append(codec.AppendBool(codec.AppendString(b, l.Delimiter), l.Removed), byte(l.Describe))
	if l.Mode != 0 {
		b = append(b, byte(l.Mode))
	}
	return b
}

// Decode reads the encoding that Append writes.
func (l *List) Decode(r *codec.Reader) {
	l.decode(r)
	l.Bucket = r.String(foci.MaxBucketLen)
	l.Prefix = r.String(foci.MaxKeyLen)
	l.After = r.String(foci.MaxKeyLen)
	l.Limit = r.U32()
	if l.Limit == 0 || l.Limit > MaxListed {
		l.Limit = defaultListed
	}
	l.Delimiter, l.Removed = "", false
	if r.More() {
		l.Delimiter = r.String(foci.MaxKeyLen)
		l.Removed = r.Bool()
	}
	if l.Describe = 0; r.More() {
		l.Describe = Share(r.U8()) & AllKeys
	}
	if l.Mode = 0; r.More() {
		l.Mode = ListMode(r.U8()) & (ListHeaders | ListNoMeta | ListMarkers | ListMayOmit | ListPartial)
	}
}

// Listed is one key of a bucket and the backend's state of that object.
type Listed struct {
	Key          string
	ReplicaState record.ReplicaState
	Tag          Tag
	// Skips reports that the key represents its common prefix, and that the
	// page omits the other keys with that prefix.
	Skips bool
	// Alone reports that the backend knows of no noncurrent version of the key. It is set only with [ListMarkers].
	Alone bool

	Described bool   // Meta is valid
	Meta      []byte // the content metadata of the base record; see also [ListHeaders]

	Encryption record.Encryption // Encryption is the encryption label of the base record, if Described is set.
}

// Tag describes an object that consists of a single put or a single append. The
// content's size and time are in the [record.ReplicaState].
type Tag struct {
	Content Content
	Hash    record.Hash // Hash is the record's hash (ADR 0003), or zero if Content is Untagged.
}

// Content says where the content of an object is.
type Content uint8

// These are the kinds of content.
const (
	Untagged Content = 0 // removed, several records, or a replica without tag support
	Whole    Content = 1 // the content is the record's payload
	Chunked  Content = 2 // the content is in chunks, which the payload names
)

// Describes reports whether the tag matches the replica state v. For a single
// record, the state's sum can be computed from the record's hash.
func (t *Tag) Describes(v *record.ReplicaState) bool {
	e := record.Entry{Version: v.Base, Op: v.BaseOp, Hash: t.Hash}
	if v.Base.IsZero() {
		e.Version, e.Op = v.Newest, record.OpAppend
	}
	return t.Content != Untagged && v.Count == 1 && e.Sum() == v.Sum
}

// ListReply is the response to List.
type ListReply struct {
	Epoch foci.Epoch
	Keys  []Listed
	More  bool // there are keys after Until

	// Until applies only if the More field is set. The page is complete up to this key. If the field is empty, the page
	// ends with its last key, or with the common prefix that this key represents.
	Until string

	// Omitted reports that the backend has made use of [ListMayOmit].
	Omitted bool
}

// Bits of the per-key flag byte that follows the list of keys.
const (
	contentBits   = 0x03
	skipsBit      = 0x04
	describedBit  = 0x08
	aloneBit      = 0x10
	allListedBits = contentBits | skipsBit | describedBit | aloneBit
)

// Append appends the binary encoding to b.
func (l *ListReply) Append(b []byte) []byte {
	b = codec.AppendBool(codec.AppendU64(b, uint64(l.Epoch)), l.More)
	b = codec.AppendU32(b, uint32(len(l.Keys)))
	for i := range l.Keys {
		b = l.Keys[i].ReplicaState.Append(codec.AppendString(b, l.Keys[i].Key))
	}
	return l.appendOptional(l.appendMore(b))
}

// appendOptional encodes the keys' encryption labels and Omitted. It leaves out trailing fields that are empty.
func (l *ListReply) appendOptional(b []byte) []byte {
	marked := slices.ContainsFunc(l.Keys, func(k Listed) bool { return k.Encryption != "" })
	if marked || l.Omitted {
		b = codec.AppendBool(b, marked)
	}
	if marked {
		for i := range l.Keys {
			b = l.Keys[i].Encryption.Append(b)
		}
	}
	if l.Omitted {
		b = codec.AppendBool(b, true)
	}
	return b
}

// appendMore encodes the trailing fields.
func (l *ListReply) appendMore(b []byte) []byte {
	b = codec.AppendString(b, l.Until)
	for i := range l.Keys {
		k := &l.Keys[i]
		bits := byte(k.Tag.Content)
		if k.Skips {
			bits |= skipsBit
		}
		if k.Described {
			bits |= describedBit
		}
		if k.Alone {
			bits |= aloneBit
		}
		if b = append(b, bits); k.Tag.Content != Untagged {
			b = append(b, k.Tag.Hash[:]...)
		}
		if k.Described {
			b = codec.AppendBytes(b, k.Meta)
		}
	}
	return b
}

// Decode reads the encoding that Append writes.
func (l *ListReply) Decode(r *codec.Reader) {
	l.Epoch = foci.Epoch(r.U64())
	l.More = r.Bool()
	n := r.Count(MaxListed, record.ReplicaStateSize+4)
	l.Keys = make([]Listed, n)
	for i := range l.Keys {
		l.Keys[i].Key = r.String(foci.MaxKeyLen)
		l.Keys[i].ReplicaState.Decode(r)
	}
	l.Until = ""
	if r.More() {
		l.decodeMore(r)
	}
	if readOptional(r) {
		for i := range l.Keys {
			l.Keys[i].Encryption.Decode(r)
		}
	}
	l.Omitted = readOptional(r)
}

func (l *ListReply) decodeMore(r *codec.Reader) {
	l.Until = r.String(foci.MaxKeyLen)
	for i := range l.Keys {
		k := &l.Keys[i]
		bits := r.U8()
		k.Tag.Content, k.Skips, k.Described = Content(bits&contentBits), bits&skipsBit != 0, bits&describedBit != 0
		k.Alone = bits&aloneBit != 0
		if bits&^allListedBits != 0 || k.Tag.Content > Chunked {
			r.Fail()
		}
		if k.Tag.Content != Untagged {
			r.Fixed(k.Tag.Hash[:])
		}
		if k.Described {
			k.Meta = r.Bytes(foci.MaxMetaLen)
		}
	}
}

// About returns zero, because the request addresses a whole backend.
func (l *List) About() foci.ID { return foci.ID{} }

func (l *List) needs() Need { return Need{Op: rights.Read, Verb: "list", Bucket: l.Bucket} }
