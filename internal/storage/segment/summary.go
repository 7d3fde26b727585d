package segment

import (
	"encoding/binary"
	"errors"
	iofs "io/fs"
	"strings"

	"github.com/foci-store/foci/internal/storage/vfs"
)

// A summary is a file with copies of a sealed segment's header and of its record headers. These invariants make it safe:
//
//  1. The records of a sealed segment never change. Shortening only removes records, so a reader ignores the headers beyond the
//     sealed length in the manifest.
//  2. The checksum of a header covers its offset, and a header starts with the segment's random salt. A header therefore cannot be
//     taken for the header of another record.
//  3. A summary need not be complete. A reader walks the log wherever the summary has no header.

const (
	summaryMagic  = "FOCI HDR"
	summaryFormat = 1
	summarySuffix = ".sum"

	summaryPrefix      = 12 + HeaderSize // summaryPrefix is the size of the magic, the format and the segment's header.
	summaryEntryPrefix = 6               // summaryEntryPrefix is the size of the offset and the length that precede a header.

	// A segment is dense if its headers take more than 1/denseShare of its size, and more than minDenseBytes. The
	// summary of a dense segment has no headers. They would take much space, and reading them from such a segment is a
	// sequential read anyway.
	denseShare    = 16
	minDenseBytes = 32 << 10

	maxSummary = summaryPrefix + MaxSize/denseShare + 4
)

// summary is the parsed content of a summary file.
type summary struct {
	header  Header
	entries []byte
}

func summaryName(number uint64) string {
	return strings.TrimSuffix(fileName(number), suffix) + summarySuffix
}

func isDense(entryBytes int, sealed uint32) bool {
	return entryBytes > max(minDenseBytes, int(sealed/denseShare))
}

func appendSummaryEntry(b []byte, offset uint32, header []byte) []byte {
	b = binary.LittleEndian.AppendUint32(b, offset)
	b = binary.LittleEndian.AppendUint16(b, uint16(len(header)))
	return append(b, header...)
}

// cutSummaryEntry splits off the first entry. ok is false if b does not start with a complete entry.
func cutSummaryEntry(b []byte) (offset uint32, header, rest []byte, ok bool) {
	if len(b) < summaryEntryPrefix {
		return 0, nil, nil, false
	}
	end := summaryEntryPrefix + int(binary.LittleEndian.Uint16(b[4:]))
	if end > len(b) {
		return 0, nil, nil, false
	}
	return binary.LittleEndian.Uint32(b), b[summaryEntryPrefix:end], b[end:], true
}

func (s *summary) encode() []byte {
	b := append(make([]byte, 0, summaryPrefix+len(s.entries)+4), summaryMagic...)
	b = binary.LittleEndian.AppendUint32(b, summaryFormat)
	b = append(s.header.append(b), s.entries...)
	return binary.LittleEndian.AppendUint32(b, checksum(b))
}

func parseSummary(b []byte) (s summary, err error) {
	le := binary.LittleEndian
	switch n := len(b); {
	case n < summaryPrefix+4 || string(b[:8]) != summaryMagic:
		return s, corrupt("not a summary of a segment: no magic number at its beginning")
	case checksum(b[:n-4]) != le.Uint32(b[n-4:]):
		return s, corrupt("checksum of the summary does not match")
	case le.Uint32(b[8:]) != summaryFormat:
		return s, corrupt("summary has format %d, but this program supports format %d", le.Uint32(b[8:]), summaryFormat)
	}
	s.entries = b[summaryPrefix : len(b)-4]
	s.header, err = parseHeader(b[12:summaryPrefix])
	return s, err
}

func readSummary(fs vfs.FS, dir string, number uint64) (summary, error) {
	b, err := vfs.ReadFile(fs, fs.PathJoin(dir, summaryName(number)), maxSummary)
	if err != nil {
		return summary{}, err
	}
	return parseSummary(b)
}

// readSummaryOf reads a summary, and checks that the summary belongs to the segment with the given header.
func readSummaryOf(fs vfs.FS, dir string, h *Header) (summary, error) {
	s, err := readSummary(fs, dir, h.Number)
	if err != nil {
		return summary{}, err
	}
	if g := &s.header; g.Format != h.Format || g.Salt != h.Salt || g.Backend != h.Backend || g.Number != h.Number {
		return summary{}, corrupt("the summary of segment %d belongs to another segment", h.Number)
	}
	return s, nil
}

// CheckSummary returns an error unless the segment has a valid summary.
func (s *File) CheckSummary() error {
	_, err := readSummaryOf(s.fs, s.dir, &s.header)
	return err
}

// WriteSummary reads the headers of a sealed segment from the log, and writes the summary. The summary omits damaged ranges.
// WriteSummary calls pause after each record, with the record's size, and stops if pause returns an error.
func (s *File) WriteSummary(sealed uint32, pause func(bytes int64) error) error {
	errDense := errors.New("the segment is dense")
	w := &walker{at: HeaderSize, end: sealed, skipsBadSectors: true}
	var entries []byte
	err := s.walk(w, func(_ *RecordHeader, loc Loc) error {
		entries = appendSummaryEntry(entries, loc.Offset, w.buf[loc.Offset-w.base:][:loc.HeaderLen])
		if isDense(len(entries), sealed) {
			return errDense
		}
		return pause(int64(min(loc.Space(), window)))
	}, func(_, _ uint32) error { return nil })
	if errors.Is(err, errDense) {
		entries, err = nil, nil
	}
	if err != nil {
		return err
	}
	return writeSummary(s.fs, s.dir, &summary{s.header, entries})
}

func writeSummary(fs vfs.FS, dir string, s *summary) error {
	return vfs.WriteFile(fs, fs.PathJoin(dir, summaryName(s.header.Number)), s.encode())
}

// Summarized returns the numbers of the segments that have a summary file, whether valid or not.
func (c *Files) Summarized() (map[uint64]bool, error) {
	names, err := c.fs.List(c.dir)
	numbers := map[uint64]bool{}
	for _, name := range names {
		if digits, ok := strings.CutSuffix(name, summarySuffix); ok && parseName(digits+suffix) != 0 {
			numbers[parseName(digits+suffix)] = true
		}
	}
	return numbers, err
}

// RemoveSummary deletes the summary of a segment, if the summary exists.
func (c *Files) RemoveSummary(number uint64) error {
	err := c.fs.Remove(c.fs.PathJoin(c.dir, summaryName(number)))
	if errors.Is(err, iofs.ErrNotExist) {
		return nil
	}
	return err
}
