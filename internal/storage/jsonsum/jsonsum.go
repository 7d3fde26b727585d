// Package jsonsum encodes small JSON files that end with a checksum. It has no state, goroutines or locks.
package jsonsum

import (
	"bytes"
	"encoding/json"
	"errors"
	"hash/crc32"
)

// Field adds a checksum to a small JSON file that is replaced atomically. Embed it as the last
// field.
type Field struct {
	Sum uint32 `json:"sum"` // CRC-32C of the file, computed with this field set to 0
}

// Summed is a struct that embeds [Field].
type Summed interface{ sum() *uint32 }

func (s *Field) sum() *uint32 { return &s.Sum }

// Encode encodes t with its checksum. The other fields of t must always
// be encodable.
func Encode(t Summed) []byte {
	*t.sum() = 0
	text, _ := json.Marshal(t)
	*t.sum() = crc32.Checksum(text, crc32.MakeTable(crc32.Castagnoli))
	text, _ = json.Marshal(t)
	return text
}

// Decode decodes the output of Encode. It fails if the text has been altered in any
// way.
func Decode(text []byte, t Summed) error {
	if err := json.Unmarshal(text, t); err != nil {
		return err
	}
	if !bytes.Equal(Encode(t), text) {
		return errors.New("the checksum does not match")
	}
	return nil
}
