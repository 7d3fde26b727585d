package record

import (
	"bytes"
	"slices"
	"strings"
	"unicode"

	"github.com/foci-store/foci"
)

// WriterTag is an encoded [foci.Writer]. It is the optional end of the metadata of a put, an append, a remove or
// a record that repeats one of them. An empty tag means that the writer is unknown.
//
// Because the tag is part of the metadata, repair, rebalancing and backups copy it, and encryption covers it.
// [ContentMeta] omits the tag, so no reader of an object's metadata sees or copies it. The content hash also omits the
// tag, so that equal content from different writers has equal hashes.
//
// A tag starts with the fields Via, Name, Key and Session, each preceded by a length byte. The tag ends with one byte
// that holds the total length of those fields, followed by writerMagic.
type WriterTag []byte

// writerMagic cannot end a JSON text, so the metadata that the S3 gateway writes never looks like a tag.
const writerMagic = "\x00wrtr\xf7"

// The limits of a tag's fields, in bytes. Their sum and four length bytes fit into the byte with the total length.
const (
	maxWriterVia     = 7
	maxWriterName    = 116
	maxWriterKey     = 64
	maxWriterSession = 64
)

// MaxTaggedMeta is the longest metadata that always has room for a tag, a [Lineage] and a [VersionHeader].
const MaxTaggedMeta = maxMetaWithTag - 256 - len(writerMagic)

// maxMetaWithTag leaves room for the longest lineage and a version header.
const maxMetaWithTag = foci.MaxMetaLen - 512

// NewWriterTag encodes a writer. It shortens long names.
func NewWriterTag(w foci.Writer) WriterTag {
	if w.IsZero() {
		return nil
	}
	return encodeWriter(w)
}

func encodeWriter(w foci.Writer) WriterTag {
	t := make([]byte, 0, 5+len(w.Via)+len(w.Name)+len(w.Key)+len(w.Session)+len(writerMagic))
	t = appendWriterField(t, string(w.Via), maxWriterVia)
	t = appendWriterField(t, w.Name, maxWriterName)
	t = appendWriterField(t, w.Key, maxWriterKey)
	t = appendWriterField(t, w.Session, maxWriterSession)
	return append(append(t, byte(len(t))), writerMagic...)
}

func appendWriterField(t []byte, text string, limit int) []byte {
	if len(text) > limit {
		text = strings.ToValidUTF8(text[:limit-len("...")], "") + "..."
	}
	return append(append(t, byte(len(text))), text...)
}

// writerFields returns the fields of the tag at the end of meta, and the tag's length. The length is 0 if there is no tag.
func writerFields(meta []byte) (fields [4][]byte, length int) {
	rest, found := bytes.CutSuffix(meta, []byte(writerMagic))
	if !found || len(rest) == 0 || int(rest[len(rest)-1]) >= len(rest) {
		return fields, 0
	}
	end := len(rest) - 1
	start := end - int(rest[end])
	rest = rest[start:end]
	for i := range fields {
		if len(rest) == 0 || int(rest[0]) >= len(rest) {
			return [4][]byte{}, 0
		}
		fields[i], rest = rest[1:1+int(rest[0])], rest[1+int(rest[0]):]
	}
	if len(rest) > 0 {
		return [4][]byte{}, 0
	}
	return fields, len(meta) - start
}

// Writer decodes the tag. It drops unprintable characters, because a client chooses the text and terminals show it.
func (t WriterTag) Writer() foci.Writer {
	fields, _ := writerFields(t)
	text := func(i int) string {
		return strings.Map(func(r rune) rune {
			if !unicode.IsPrint(r) {
				return -1
			}
			return r
		}, string(fields[i]))
	}
	return foci.Writer{Via: foci.Via(text(0)), Name: text(1), Key: text(2), Session: text(3)}
}

// After returns the metadata of content with the tag at its end, without changing meta. It omits the tag if the result
// would leave no room for a version's header.
func (t WriterTag) After(meta []byte) []byte {
	if len(meta)+len(t) > maxMetaWithTag {
		t = nil
	}
	if _, length := writerFields(meta); len(t) == 0 && length > 0 {
		t = encodeWriter(foci.Writer{}) // Otherwise readers would take the end of the caller's metadata for the tag.
	}
	switch {
	case len(t) == 0:
		return meta
	case len(meta) == 0:
		return slices.Clip(t)
	}
	return slices.Concat(meta, []byte(t))
}

// CutWriter reverses [WriterTag.After].
func CutWriter(tagged []byte) (meta []byte, t WriterTag) {
	switch _, length := writerFields(tagged); length {
	case 0:
		return tagged, nil
	case len(tagged):
		return nil, tagged
	default:
		end := len(tagged) - length
		return tagged[:end:end], tagged[end:]
	}
}

// WriterOf returns the tag in the metadata of a record with operation op.
func WriterOf(op Op, meta []byte) WriterTag {
	_, t := CutWriter(TaggedMeta(op, meta))
	return t
}

// JoinedMeta returns the tagged metadata for a single record that combines the content of recs. The first element of
// recs is a base or an append, and the other elements are the later appends. The result has the metadata of the base
// and the writer of the last change.
func JoinedMeta(recs []Record) []byte {
	var meta []byte
	first, last := &recs[0], &recs[len(recs)-1]
	if first.Op.IsBase() {
		meta = ContentMeta(first.Op, first.Meta)
	}
	return WriterOf(last.Op, last.Meta).After(meta)
}
