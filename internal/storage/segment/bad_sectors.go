package segment

import (
	"errors"
	"slices"
	"syscall"
)

const (
	// sectorSize is the unit in which a read fails, because the operating system reads whole pages.
	sectorSize = 4 << 10
	// maxBadSectors is the number of unreadable sectors that one walk skips. More errors suggest that the disk is unavailable.
	maxBadSectors = 16
)

// fill reads until b is full or the file ends. If the walker skips bad sectors, an unreadable sector reads as zeros, which
// fail the checksums of the records in that sector.
func (w *walker) fill(b []byte, at uint32) (int, error) {
	// A disk retries a bad sector for seconds, so a known bad sector is not read again.
	hasBad := slices.ContainsFunc(w.badSectors, func(s uint32) bool { return at < s+sectorSize && s < at+uint32(len(b)) })
	if !hasBad {
		n, err := readAt(w.file.f, b, int64(at))
		if !w.skipsBadSectors || !errors.Is(err, syscall.EIO) {
			return n, err
		}
	}
	b = b[:min(uint32(len(b)), w.size-min(at, w.size))]
	for done := 0; done < len(b); {
		from := at + uint32(done)
		part := b[done:min(len(b), done+int(sectorSize-from%sectorSize))]
		n, err := w.fillSector(part, from)
		done += n
		if err != nil || n < len(part) {
			return done, err
		}
	}
	return len(b), nil
}

// fillSector is like fill for bytes within one sector.
func (w *walker) fillSector(b []byte, at uint32) (int, error) {
	if sector := at - at%sectorSize; !slices.Contains(w.badSectors, sector) {
		n, err := readAt(w.file.f, b, int64(at))
		if !errors.Is(err, syscall.EIO) || len(w.badSectors) == maxBadSectors {
			return n, err
		}
		w.badSectors = append(w.badSectors, sector)
	}
	clear(b)
	return len(b), nil
}

// hasBadSectorAfter reports whether the walker has failed to read any byte at or after the given offset.
func (w *walker) hasBadSectorAfter(offset uint32) bool {
	return offset < w.size && slices.ContainsFunc(w.badSectors, func(s uint32) bool { return offset < s+sectorSize })
}

// SkipBadSectors makes [Chain.Replay] report a few sectors that fail with an I/O error as damage, instead of failing.
func (c *Chain) SkipBadSectors() { c.skipsBadSectors = true }
