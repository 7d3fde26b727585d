package envelope

import (
	"bytes"
	"slices"

	"github.com/foci-store/foci/internal/protocol/record"
)

// CutBlockTags returns a record's envelope without the tags of the payload's blocks, which can take a kilobyte. It does
// not modify b.
func CutBlockTags(b []byte, e *record.Entry) []byte {
	at, length := blockTagsAt(b), TagSize*Blocks(e)
	if at == 0 || at+length > len(b) {
		return b
	}
	return slices.Concat(b[:at], b[at+length:])
}

// PadBlockTags takes a result of [CutBlockTags], and returns a copy with zeros in place of the missing tags. Such an
// envelope decrypts the record's metadata, but no block of its payload.
func PadBlockTags(b []byte, e *record.Entry) []byte {
	at := blockTagsAt(b)
	if at == 0 || at > len(b) || Blocks(e)*TagSize > MaxSize {
		return bytes.Clone(b)
	}
	return slices.Concat(b[:at], make([]byte, TagSize*Blocks(e)), b[at:])
}

// blockTagsAt returns the offset of the first block's tag in an envelope, or 0 if the envelope has no tags.
func blockTagsAt(b []byte) int {
	if len(b) < 2 {
		return 0
	}
	return size(schemeGCM, int(b[1]), &record.Entry{})
}
