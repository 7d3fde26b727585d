package segment

import (
	"crypto/rand"
	"encoding/binary"
	"fmt"
	"strconv"
	"strings"

	"github.com/foci-store/foci"
)

// HeaderSize is the length of a segment's header; records begin after it.
const HeaderSize = 64

const segmentMagic = "FOCI SEG"

// Header begins a segment.
type Header struct {
	Format  uint32
	Salt    uint32 // random, so that a payload cannot be mistaken for a record
	Backend foci.BackendID
	Number  uint64 // from 1
	Prev    uint64 // always Number-1, because the newest segment is never removed; 0 for the first segment
	PrevLen uint32 // sealed length of Prev; later bytes were never acknowledged
	Synced  uint32 // offset up to which this segment was synced before it was renamed to its final name
}

// NewHeader returns the header of the segment that follows segment number prev. prevLen is the
// sealed length of that previous segment.
func NewHeader(backend foci.BackendID, prev uint64, prevLen uint32) Header {
	var salt [4]byte
	_, _ = rand.Read(salt[:]) // never fails
	return Header{
		Format: Format, Salt: binary.LittleEndian.Uint32(salt[:]), Backend: backend,
		Number: prev + 1, Prev: prev, PrevLen: prevLen, Synced: HeaderSize,
	}
}

func (h *Header) append(b []byte) []byte {
	start := len(b)
	b = append(b, segmentMagic...)
	b = binary.LittleEndian.AppendUint32(b, h.Format)
	b = binary.LittleEndian.AppendUint32(b, h.Salt)
	b = append(b, h.Backend[:]...)
	b = binary.LittleEndian.AppendUint64(b, h.Number)
	b = binary.LittleEndian.AppendUint64(b, h.Prev)
	b = binary.LittleEndian.AppendUint32(b, h.PrevLen)
	b = binary.LittleEndian.AppendUint32(b, h.Synced)
	b = binary.LittleEndian.AppendUint32(b, 0)
	return binary.LittleEndian.AppendUint32(b, checksum(b[start:]))
}

func parseHeader(b []byte) (h Header, err error) {
	switch {
	case len(b) < HeaderSize || string(b[:8]) != segmentMagic:
		return h, corrupt("not a segment: no magic number at its beginning")
	case checksum(b[:60]) != binary.LittleEndian.Uint32(b[60:]):
		return h, corrupt("checksum of the segment's header does not match")
	}
	h.Format = binary.LittleEndian.Uint32(b[8:])
	if h.Format == 0 || h.Format > Format {
		return h, corrupt("segment has format %d, but this program supports formats 1 to %d", h.Format, Format)
	}
	h.Salt = binary.LittleEndian.Uint32(b[12:])
	copy(h.Backend[:], b[16:32])
	h.Number = binary.LittleEndian.Uint64(b[32:])
	h.Prev = binary.LittleEndian.Uint64(b[40:])
	h.PrevLen = binary.LittleEndian.Uint32(b[48:])
	h.Synced = binary.LittleEndian.Uint32(b[52:])
	return h, nil
}

const (
	suffix    = ".seg"
	tmpSuffix = ".seg.tmp"
)

func fileName(number uint64) string { return fmt.Sprintf("%016x", number) + suffix }

// parseName is the number in a segment's file name, 0 for other files.
func parseName(name string) uint64 {
	digits, ok := strings.CutSuffix(name, suffix)
	if !ok || len(digits) != 16 {
		return 0
	}
	n, err := strconv.ParseUint(digits, 16, 64)
	if err != nil || fileName(n) != name {
		return 0
	}
	return n
}
