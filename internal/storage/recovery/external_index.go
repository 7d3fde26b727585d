package recovery

import (
	"errors"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/storage/index"
	"github.com/foci-store/foci/internal/storage/segment"
)

var (
	errIndexAhead  = errors.New("the index is newer than the log, so the backend's disk was probably restored from a copy")
	errIndexBehind = errors.New("the index is older than a compaction, so its device was probably restored from a copy")
)

// checkNotAhead fails with [index.ErrDamaged] if an index on another device covers records that the log lacks. The
// error causes an index rebuild. The backend then has the same state as if its index had been rolled back together with
// the disk, and the other nodes detect that rollback. The manifest and the length note still detect a truncated log.
//
// The size of the newest segment proves nothing, because the segment may end with zeros.
func checkNotAhead(o *Config, chain *segment.Chain, cursor segment.Pos) error {
	noted, noNote := chain.Noted()
	switch {
	case o.IndexOptions.External == nil, cursor.Segment < chain.Newest():
		return nil
	case noNote != nil || !noted.Less(cursor): // If the log ends before the cursor, the replay reports damage.
		return nil
	case cursor.Segment > chain.Newest():
		return index.Damaged(errIndexAhead)
	}
	// The length note may lag after a power loss, so check the records between the note's position and the index's
	// cursor.
	from := uint32(segment.HeaderSize)
	if noted.Segment == cursor.Segment {
		from = noted.Offset
	}
	f, err := segment.OpenFile(o.FS, o.Directory.Segments(), cursor.Segment)
	if err != nil {
		return err
	}
	defer func() { _ = f.Close() }()
	end := from
	err = f.SkimAroundBadSectors(from, cursor.Offset, func(_ *segment.RecordHeader, loc segment.Loc) error {
		end = loc.End().Offset
		return nil
	}, nil)
	if foci.KindOf(err) == foci.Corrupt || err == nil && end != cursor.Offset {
		return index.Damaged(errIndexAhead)
	}
	return err
}

// checkNoRemovedRecords fails with [index.ErrDamaged] if an index on another device lists records in a segment that
// compaction has removed. Such an index is an older copy, and the replay cannot determine which of its rows were dropped.
func checkNoRemovedRecords(o *Config, chain *segment.Chain, live map[uint64]index.Live) error {
	if o.IndexOptions.External == nil {
		return nil
	}
	for number := range live {
		if !chain.Has(number) {
			return index.Damaged(errIndexBehind)
		}
	}
	return nil
}

// reportProgress calls [Config.Progress] when the replay enters another segment.
func (r *replayer) reportProgress(number uint64) error {
	if number == r.reported || r.opts.Progress == nil {
		return nil
	}
	r.reported = number
	return r.opts.Progress(int64(r.chain.Before(number)), int64(r.chain.Len()))
}
