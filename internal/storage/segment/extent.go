package segment

import (
	"bytes"
	"errors"
	"slices"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/storage/vfs"
)

// This file describes a closed log, so that two copies of a backend can be compared. It writes nothing.

// maxTrimmed is how many bytes at the end of a segment are searched for its last record. It exceeds the zero fill.
const maxTrimmed = 2 << 20

// Extent identifies the first bytes of a segment. Only one process ever appends to a segment, and that process chooses the
// salt. Two files with the same number and salt therefore agree up to the shorter length.
type Extent struct {
	Number       uint64
	Salt, Length uint32
}

// LastExtent returns the newest segment in dir. No record of that segment begins at or after the result's length.
func LastExtent(fs vfs.FS, dir string) (e Extent, err error) {
	names, err := fs.List(dir)
	if err != nil {
		return e, err
	}
	for _, name := range names {
		e.Number = max(e.Number, parseName(name))
	}
	f, err := OpenFile(fs, dir, e.Number)
	if err != nil {
		return e, err
	}
	defer func() { err = errors.Join(err, f.Close()) }()
	info, err := f.f.Stat()
	if err != nil {
		return e, err
	}
	// The length note cannot be used, because it lags behind the acknowledged records after a power loss.
	from := max(info.Size()-maxTrimmed, 0)
	tail := make([]byte, info.Size()-from)
	if _, err := readAt(f.f, tail, from); err != nil {
		return e, err
	}
	e.Salt, e.Length = f.header.Salt, uint32(min(from+int64(len(bytes.TrimRight(tail, "\x00"))), 2*MaxSize))
	return e, nil
}

// SyncedExtents returns the synced parts of the segments with the given numbers, as far as the log has them. It fails if
// any segment of the log is missing or too short, as after an interrupted copy.
func SyncedExtents(fs vfs.FS, dir string, backend foci.BackendID, numbers []uint64) (all []Extent, err error) {
	listed, _, err := readManifest(fs, dir, backend)
	if err != nil {
		return nil, err
	}
	if noted, err := readEnd(fs, dir, backend); err == nil && noted.Segment == listed.newest().Number {
		listed.newest().Sealed = noted.Offset
	}
	for _, e := range listed.entries {
		if e.State != Live {
			continue
		}
		info, err := fs.Stat(fs.PathJoin(dir, fileName(e.Number)))
		if err != nil || info.Size() < int64(e.Sealed) {
			return nil, errors.Join(corrupt("segment %d is missing or incomplete", e.Number), err)
		}
		if !slices.Contains(numbers, e.Number) {
			continue
		}
		f, err := OpenFile(fs, dir, e.Number)
		if err != nil {
			return nil, err
		}
		all = append(all, Extent{e.Number, f.header.Salt, max(e.Sealed, HeaderSize)})
		_ = f.Close() // The file was only read.
	}
	return all, nil
}
