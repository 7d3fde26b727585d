package store

import (
	"bytes"
	"encoding/json"
	"errors"
	"hash/crc32"
)

// jsonChecksum adds a checksum to a small JSON file that is replaced atomically. Embed it as the last
// field.
type jsonChecksum struct {
	Sum uint32 `json:"sum"` // CRC-32C of the file, computed with this field set to 0
}

// summed is a struct that embeds [jsonChecksum].
type summed interface{ sum() *uint32 }

func (s *jsonChecksum) sum() *uint32 { return &s.Sum }

// encodeSummed encodes t with its checksum. The other fields of t must always
// be encodable.
func encodeSummed(t summed) []byte {
	*t.sum() = 0
	text, _ := json.Marshal(t)
	*t.sum() = crc32.Checksum(text, crc32.MakeTable(crc32.Castagnoli))
	text, _ = json.Marshal(t)
	return text
}

// decodeSummed decodes the output of encodeSummed. It fails if the text has been altered in any
// way.
func decodeSummed(text []byte, t summed) error {
	if err := json.Unmarshal(text, t); err != nil {
		return err
	}
	if !bytes.Equal(encodeSummed(t), text) {
		return errors.New("the checksum does not match")
	}
	return nil
}
