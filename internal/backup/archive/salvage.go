package archive

import (
	"errors"
	"io"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/protocol/codec"
	"github.com/foci-store/foci/internal/protocol/record"
)

// Frame is the intact frame of a record, or a gap that may have held records.
type Frame struct {
	Offset, Length int64
	// Record is the [Outline] of the frame. For a gap, it describes the damaged frame at the start of the gap, and may
	// be nil or wrong.
	Record *record.Record
	// Keys holds the file's keys so far, for an [Unpacker].
	Keys []WrappedKey
	// Damage describes a gap. It is nil for an intact frame.
	Damage error
	// Several reports that a gap may cover more than one frame.
	Several bool
}

// minRecordFrame is a lower bound for the length of a record's frame.
var minRecordFrame = int64(MinFrame + len(new(record.Record).Append(nil)))

// Salvage reads a damaged file of a token range, or a pack, and calls visit for its records and gaps in order. size is the
// size of the intact file. Salvage verifies only the checksums of the frames, so read each record with an [Unpacker].
func Salvage(file io.ReaderAt, size int64, visit func(*Frame) error) error {
	var keys []WrappedKey
	w := walker{file: file, size: size}
	return w.walk(func(s *stretch) error {
		f := &Frame{Offset: s.offset, Length: s.length, Record: Outline(s.frame), Keys: keys, Damage: s.damage, Several: !s.isOneFrame()}
		if s.damage == nil && s.frame[0] == frameKey && len(keys) < maxKeys {
			var key WrappedKey
			if header, _ := splitFrame(s.frame); decodeExact(header, &key) == nil {
				keys = append(keys, key)
			}
		}
		if s.length < minRecordFrame || f.Record == nil && f.Damage == nil {
			return nil
		}
		return visit(f)
	})
}

// Outline decodes the fields of a record's frame that are readable without a key, including a list of chunks. It verifies
// nothing, so it also works for many damaged frames. It returns nil if the frame's header is not that of a record.
func Outline(frame []byte) *record.Record {
	header, payload := splitFrame(frame)
	var sealed sealedHeader
	var m codec.Message
	switch {
	case header == nil:
		return nil
	case frame[0] == frameRecord:
		m = &sealed.outline
	case frame[0] == frameSealedRecord:
		m = &sealed
	default:
		return nil
	}
	if decodeExact(header, m) != nil {
		return nil
	}
	r := &sealed.outline
	if r.Manifest && int64(r.Length) <= int64(len(payload)) {
		r.Payload = payload[:r.Length]
	}
	return r
}

// SalvageFileSystem is like [ReadFileSystemFile] for a damaged file. It passes the complete objects to the callback
// each, and reports the gaps and the incomplete objects to the callback lost. size is the size of the intact file.
func SalvageFileSystem(file io.ReaderAt, size int64, unwrap UnwrapFunc, each func(key string, data []byte, sealedWith string) error, lost func(error)) error {
	s := objectSalvager{reader: Reader{Unwrap: unwrap}, each: each, lost: lost}
	w := walker{file: file, size: size}
	return w.walk(s.add)
}

// objectSalvager joins the intact fragments of a file system's objects.
type objectSalvager struct {
	reader Reader // reader holds the file's keys.
	each   func(key string, data []byte, sealedWith string) error
	lost   func(error)

	data   []byte   // data holds the fragments of the current object.
	gap    *stretch // gap is the preceding stretch of the file, if that stretch was damaged.
	broken error    // broken explains why the current object cannot be used.
}

func (s *objectSalvager) add(next *stretch) error {
	if next.damage != nil {
		s.lost(next.damage)
		s.data, s.gap, s.broken = nil, next, nil
		return nil
	}
	header, payload := splitFrame(next.frame)
	if next.corrected {
		s.lost(damaged("the key at byte %d had a flipped bit, which has been corrected", next.offset))
	}
	if next.frame[0] == frameKey {
		return s.reader.addKey(header)
	}
	h, ok := fragmentHeader(next.frame)
	if !ok {
		return nil
	}
	if s.gap != nil && mayBeginIn(s.gap, h.key) {
		s.broken = errors.New("its beginning may lie in the damaged bytes")
	}
	s.gap = nil
	var sealedWith string
	if next.frame[0] == frameSealedObject && s.broken == nil {
		s.reader.size = next.offset + next.length
		_, payload, sealedWith, s.broken = s.reader.sealedFragment(header, payload, len(s.data))
	}
	if len(s.data)+len(payload) > maxObject || foci.ValidateKey(h.key) != nil {
		s.broken = errors.New("it has an invalid key or is too long")
	}
	if s.broken == nil {
		s.data = append(s.data, payload...)
	}
	if h.more {
		return nil
	}
	data, broken := s.data, s.broken
	s.data, s.broken = nil, nil
	if broken != nil {
		s.lost(damaged("object %q: %v", foci.Clip(h.key), broken))
		return nil
	}
	return s.each(h.key, data, sealedWith)
}

// fragmentHeader decodes the header of a frame that holds a fragment of a file system's object.
func fragmentHeader(frame []byte) (h objectHeader, ok bool) {
	header, _ := splitFrame(frame)
	switch {
	case header == nil:
		return h, false
	case frame[0] == frameSealedObject:
		var sealed sealedObjectHeader
		err := decodeExact(header, &sealed)
		return sealed.objectHeader, err == nil
	}
	ok = frame[0] == frameObject && decodeExact(header, &h) == nil
	return h, ok
}

// mayBeginIn reports whether the object after a gap may have a fragment in that gap. Every fragment but the last is full.
func mayBeginIn(gap *stretch, key string) bool {
	if gap.length < foci.MaxPayload {
		return false
	}
	h, ok := fragmentHeader(gap.frame)
	return !ok || !gap.isOneFrame() || h.more || h.key == key
}
