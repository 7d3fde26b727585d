package archive

import (
	"encoding/binary"
	"hash/crc32"
	"slices"

	"github.com/foci-store/foci/internal/base/wait"
	"github.com/foci-store/foci/internal/protocol/codec"
	"github.com/foci-store/foci/internal/protocol/record"
)

// The limits of a frame's length.
const (
	MinFrame = frameStart + 4
	MaxFrame = MinFrame + maxHeader + maxSealed
)

// FrameChecksum returns the checksum at the end of a frame, which must have at least [MinFrame] bytes.
func FrameChecksum(frame []byte) uint32 { return binary.LittleEndian.Uint32(frame[len(frame)-4:]) }

// Packer builds a pack in memory. A pack consists only of record frames, in any order. Its keys are stored
// elsewhere, so that one frame can be read without the others. The zero value is an empty pack.
type Packer struct {
	Data []byte
	Keys []WrappedKey

	header []byte
	sealer
}

// Add appends a validated record and returns its frame. If name is not empty, Add encrypts the record under the
// master key with that name.
func (p *Packer) Add(r *record.Record, name string, newKey NewKeyFunc) (frame []byte, err error) {
	payload := r.Payload
	if name == "" {
		p.header = appendFrame(p.header, frameRecord, len(payload), r.Append)
	} else {
		key, err := p.findKey(name, newKey, func(k WrappedKey) { p.Keys = append(p.Keys, k) })
		if err != nil {
			return nil, err
		}
		h := p.seal(r, key)
		payload = p.sealed
		p.header = appendFrame(p.header, frameSealedRecord, len(payload), h.Append)
	}
	start := len(p.Data)
	p.Data = append(append(p.Data, p.header...), payload...)
	p.Data = codec.AppendU32(p.Data, crc32.Checksum(p.Data[start:], castagnoli))
	return p.Data[start:], nil
}

// Reset starts a new pack, which gets new keys.
func (p *Packer) Reset() { p.Data, p.Keys, p.keys = p.Data[:0], nil, nil }

// Unpacker decodes the frames of one pack.
type Unpacker struct {
	Keys []WrappedKey
	// Unwrap is as in [Reader]. It is called when a key is first needed.
	Unwrap UnwrapFunc

	mu   wait.Mutex
	keys []fileKey // guarded by mu
}

// Record verifies and decodes a frame. It does not modify the frame, but the record may refer to it.
func (u *Unpacker) Record(frame []byte) (*record.Record, error) {
	if len(frame) < MinFrame || crc32.Checksum(frame[:len(frame)-4], castagnoli) != FrameChecksum(frame) {
		return nil, damaged("a frame does not match its checksum")
	}
	h, p := uint64(binary.LittleEndian.Uint32(frame[1:])), uint64(binary.LittleEndian.Uint32(frame[5:]))
	if h+p+MinFrame != uint64(len(frame)) {
		return nil, damaged("a frame has the wrong length")
	}
	header, payload := frame[frameStart:][:h:h], frame[frameStart+h:][:p:p]
	switch {
	case frame[0] == frameRecord:
		return decodeRecord(header, payload)
	case frame[0] != frameSealedRecord || len(header) < 4:
		return nil, damaged("the pack has a frame of unexpected kind %d", frame[0])
	}
	keys, err := u.keysWith(binary.LittleEndian.Uint32(header))
	if err != nil {
		return nil, err
	}
	return (&Reader{keys: keys, size: int64(len(frame))}).sealedRecord(header, slices.Clone(payload))
}

// keysWith unwraps the key with the given number, and returns all keys of the pack.
func (u *Unpacker) keysWith(number uint32) ([]fileKey, error) {
	u.mu.Lock()
	defer u.mu.Unlock()
	if u.keys == nil {
		u.keys = make([]fileKey, len(u.Keys))
	}
	if uint64(number) >= uint64(len(u.keys)) || u.Unwrap == nil || u.keys[number].aead != nil {
		return u.keys, nil
	}
	keys := slices.Clone(u.keys) // Other goroutines may be reading the present slice.
	key, err := u.Unwrap(u.Keys[number])
	if err == nil {
		keys[number].aead, err = newAEAD(key)
	}
	if err != nil {
		return nil, &KeyError{err}
	}
	u.keys = keys
	return keys, nil
}
