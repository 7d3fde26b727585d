package archive

import (
	"encoding/binary"
	"errors"
	"hash/crc32"
	"io"
	"syscall"

	"github.com/foci-store/foci"
)

// A damaged file is read by finding the next intact frame after each damaged one. A valid checksum does not prove that a
// frame belongs to the file, because the content of an object can itself contain frames. After a damaged frame, the
// walker therefore continues only at these positions:
//
//  1. The end of the damaged frame, if the record in that frame confirms the frame's length.
//  2. The start of a run of intact frames that is longer than any payload, or that reaches the end of the file.

const (
	sectorSize = 4096
	scanWindow = 64 << 10 // scanWindow is how many bytes are searched for a frame at a time.

	maxKeyFrame = MinFrame + 4 + maxKeyName + 8 + 4 + maxWrapped
)

// IsBadSector reports whether a read failed because the disk cannot read the data.
func IsBadSector(err error) bool { return errors.Is(err, syscall.EIO) }

// stretch is a section of a file: an intact frame, or a gap between two intact frames.
type stretch struct {
	offset, length int64
	// frame holds the frame. For a gap, it holds the damaged frame at the start of the gap, up to the length that the
	// frame claims. It may then be empty.
	frame []byte
	// damage describes a gap. It is nil for an intact frame.
	damage error
	// corrected reports that the frame is a key frame in which a flipped bit has been corrected.
	corrected bool
}

// isOneFrame reports whether the stretch ends where its first frame ends.
func (s *stretch) isOneFrame() bool { return frameLength(s.frame) == s.length }

// walker reads the frames of a file that may be damaged.
type walker struct {
	file io.ReaderAt
	size int64 // size is the size that the file should have.
	err  error // err is the first failure of a read, other than a bad sector.
}

// walk calls visit for the stretches of the file in order.
func (w *walker) walk(visit func(*stretch) error) error {
	for offset := int64(0); offset < w.size; {
		frame, intact := w.frameAt(offset)
		s := &stretch{offset: offset, length: int64(len(frame)), frame: frame}
		if !intact {
			s.corrected = w.correctKey(s)
		}
		if !intact && !s.corrected {
			s.length = w.endOfGap(offset, frame) - offset
			s.damage = damaged("the %d bytes from byte %d on are missing or do not match their checksum", s.length, offset)
		}
		if w.err != nil {
			return w.err
		}
		if err := visit(s); err != nil {
			return err
		}
		offset += s.length
	}
	return nil
}

// correctKey reports whether a damaged frame is a key frame with one flipped bit, and then corrects the frame in s. Without
// a key frame, no later encrypted record of the file can be read.
func (w *walker) correctKey(s *stretch) bool {
	b := w.read(s.offset, maxKeyFrame)
	for bit := range 8 * len(b) {
		b[bit/8] ^= 1 << (bit % 8)
		if n := frameLength(b); b[0] == frameKey && n > 0 && n <= int64(len(b)) && isIntact(b[:n]) {
			s.frame, s.length = b[:n], n
			return true
		}
		b[bit/8] ^= 1 << (bit % 8)
	}
	return false
}

func isIntact(frame []byte) bool {
	return crc32.Checksum(frame[:len(frame)-4], castagnoli) == FrameChecksum(frame)
}

// read returns up to n bytes at an offset, with zeros in place of bad sectors.
func (w *walker) read(offset, n int64) []byte {
	if w.err != nil {
		return nil
	}
	b := make([]byte, max(0, min(n, w.size-offset)))
	got, err := w.file.ReadAt(b, offset)
	if err == nil || errors.Is(err, io.EOF) {
		return b[:got]
	}
	if !IsBadSector(err) {
		w.err = diskError(err)
		return nil
	}
	for rest := b; len(rest) > 0; {
		sector := rest[:min(int64(len(rest)), sectorSize-offset%sectorSize)]
		if _, err := w.file.ReadAt(sector, offset); err != nil {
			clear(sector)
		}
		rest, offset = rest[len(sector):], offset+int64(len(sector))
	}
	return b
}

// frameLength returns the length of the frame that b begins with, or 0 if b cannot be the beginning of a frame.
func frameLength(b []byte) int64 {
	if len(b) < frameStart || b[0] < frameHeader || b[0] > frameSealedObject {
		return 0
	}
	header, payload := binary.LittleEndian.Uint32(b[1:]), binary.LittleEndian.Uint32(b[5:])
	limit := uint32(0)
	switch b[0] {
	case frameRecord, frameObject:
		limit = foci.MaxPayload
	case frameSealedRecord, frameSealedObject:
		limit = maxSealed
	}
	if header == 0 || header > maxHeader || payload > limit {
		return 0
	}
	return MinFrame + int64(header) + int64(payload)
}

// splitFrame returns the header and the payload of a frame. Both are nil if the frame ends within its header.
func splitFrame(frame []byte) (header, payload []byte) {
	length := frameLength(frame)
	if length == 0 {
		return nil, nil
	}
	end := frameStart + int(binary.LittleEndian.Uint32(frame[1:]))
	if end > len(frame) {
		return nil, nil
	}
	return frame[frameStart:end:end], frame[end:min(int64(len(frame)), length-4)]
}

// frameAt reads the frame at an offset, trusting its length fields, and reports whether the frame matches its checksum.
func (w *walker) frameAt(offset int64) (frame []byte, intact bool) {
	length := frameLength(w.read(offset, frameStart))
	if length == 0 {
		return nil, false
	}
	frame = w.read(offset, length)
	return frame, int64(len(frame)) == length && isIntact(frame)
}

// confirmsLength reports whether the content of a damaged frame agrees with the length that the frame claims.
func (w *walker) confirmsLength(offset int64, frame []byte) bool {
	r := Outline(frame)
	if r == nil {
		return false
	}
	header, payload := splitFrame(frame)
	if frame[0] != frameSealedRecord {
		return int(r.Length) == len(payload)
	}
	// Ciphertext contains no frames, so a frame within the payload shows that the claimed length is too large.
	for at := frameStart + len(header); at < len(frame); at++ {
		if frameLength(frame[at:]) == 0 {
			continue
		}
		if _, intact := w.frameAt(offset + int64(at)); intact {
			return false
		}
	}
	return true
}

// endOfGap returns the offset at which the file can be read again after a damaged frame.
func (w *walker) endOfGap(offset int64, frame []byte) int64 {
	if w.confirmsLength(offset, frame) {
		end := offset + frameLength(frame)
		if _, intact := w.frameAt(end); intact {
			return end
		}
	}
	for offset++; ; {
		window := w.read(offset, scanWindow)
		if len(window) < frameStart {
			return w.size
		}
		at := int64(0)
		for at+frameStart <= int64(len(window)) {
			if frameLength(window[at:]) == 0 {
				at++
				continue
			}
			run := w.runAt(offset + at)
			if run > MaxFrame || offset+at+run == w.size {
				return offset + at
			}
			at += max(run, 1)
		}
		offset += at
	}
}

// runAt returns the length of the consecutive intact frames at an offset. It stops reading after [MaxFrame] bytes.
func (w *walker) runAt(offset int64) (run int64) {
	for run <= MaxFrame {
		frame, intact := w.frameAt(offset + run)
		if !intact {
			break
		}
		run += int64(len(frame))
	}
	return run
}
