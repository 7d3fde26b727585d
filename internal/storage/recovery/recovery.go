package recovery

import (
	"log/slog"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/core/share"
	"github.com/foci-store/foci/internal/storage/damage"
	"github.com/foci-store/foci/internal/storage/datadir"
	"github.com/foci-store/foci/internal/storage/destroyed"
	"github.com/foci-store/foci/internal/storage/history"
	"github.com/foci-store/foci/internal/storage/index"
	"github.com/foci-store/foci/internal/storage/plan"
	"github.com/foci-store/foci/internal/storage/segment"
	"github.com/foci-store/foci/internal/storage/vfs"
)

// Config holds the parts of a backend that recovery uses.
type Config struct {
	FS           vfs.FS
	IndexOptions *index.Options
	MaxHints     int
	SetOf        func(bucket string) uint32 // SetOf returns the number of the set of groups that stores a bucket.
	Now          func() int64
	Log          *slog.Logger
	// AcceptsGaps makes [Recover] mark the directory as incomplete instead of failing if a synced record is unreadable.
	AcceptsGaps bool
	// OmitsDetails keeps detail rows out of an empty index, so that a test can produce the input of the backfill.
	OmitsDetails bool

	Directory *datadir.Dir
	Files     *segment.Files
	History   *history.Policy
	Destroyed *destroyed.List
	Damage    *damage.List    // Damage receives the damaged ranges of the log.
	Closing   <-chan struct{} // Closing is closed when the backend begins to close.

	// Progress, if not nil, receives the number of segments that the index covers, and the number of all segments. An
	// error ends the replay.
	Progress func(done, total int64) error
}

// State is the state of a backend after the replay.
type State struct {
	Index     *index.Index
	Plan      *plan.Plan
	Meta      index.Meta
	Forgotten index.Forgotten
	SweptAt   foci.Epoch  // SweptAt is the epoch of the last complete sweep.
	Hints     *share.Pool // Hints counts the stored hints by sender.
	Segments  int         // Segments is the number of segments in the log.

	// UnchangedSince is the log position at which the replay began, or zero if the replay added transactions.
	// Digest sums that were saved at this position are still valid.
	UnchangedSince segment.Pos
	// Log is zero unless the log can be continued.
	Log Log
}

// Log holds the files that the committer takes over after recovery.
type Log struct {
	Manifest *segment.Manifest
	End      *segment.End    // End is the length note.
	Writer   *segment.Writer // Writer is the segment with the copy of the tail, or nil if the log had no tail.
	Newest   uint64          // Newest is the number of the newest segment.
	Sealed   uint32          // Sealed is the length of the newest segment if Writer is nil.
}

// Recover replays the records that the index lacks. It also makes the tail of the log durable again, because the tail's
// records may have been acknowledged. It writes through fs.
//
// If a synced part of the log is damaged, Recover indexes the rest, and returns both a State and a Corrupt error.
// An error that wraps [index.ErrDamaged] means that the caller must rebuild the index and call Recover again.
func Recover(o *Config, x *index.Index, fs vfs.FS) (*State, error) {
	chain, err := o.Directory.LoadLog(fs)
	if err != nil {
		return nil, err
	}
	if !chain.Sound() {
		o.Log.Warn("rewriting the manifest of segments, because one of its two copies was missing, damaged or outdated")
	}
	if _, err := chain.Noted(); err != nil && o.Directory.HadManifest() {
		o.Log.Warn("rewriting the length note (the file segments/end); without a valid note, this start cannot detect records that are missing from the end of the log", "reason", err)
	}
	segments := chain.Len()
	r, tail, err := replay(o, x, chain, o.AcceptsGaps, nil)
	if err == nil && r.damageErr != nil {
		if err = r.finish(); err == nil {
			return r.result(segments), r.damageErr
		}
	}
	if err != nil {
		return nil, err
	}
	l, err := r.reopenLog(tail, fs)
	if err != nil {
		return nil, err
	}
	result := r.result(l.Manifest.Len())
	result.Log = l
	return result, nil
}

// reopenLog does all writes of a recovery to the log, and finishes the replay.
func (r *replayer) reopenLog(tail segment.Tail, fs vfs.FS) (l Log, err error) {
	dir := r.opts.Directory
	l.Manifest, err = r.chain.Manifest()
	if err == nil {
		err = dir.Migrate(fs)
	}
	if err != nil {
		return l, err
	}
	l.Newest, l.Sealed = r.chain.Newest(), tail.Proven
	if err := r.rewriteTail(&l, tail, fs); err != nil {
		return l, err
	}
	r.chain.CutZeros(tail)
	if err := r.finishRemovals(l.Manifest, fs); err != nil {
		return l, err
	}
	if err := r.finish(); err != nil {
		return l, err
	}
	end := segment.Pos{Segment: l.Newest, Offset: l.Sealed}
	if l.Writer != nil {
		end.Offset = l.Writer.Synced()
	}
	l.End, err = segment.OpenEnd(fs, dir.Segments(), dir.ID(), end)
	return l, err
}

// result returns the state after [replayer.finish].
func (r *replayer) result(segments int) *State {
	return &State{
		Index: r.index, Plan: r.plan, Meta: r.meta, Forgotten: r.forgotten, SweptAt: r.sweptAt, Hints: r.hints,
		Segments: segments, UnchangedSince: r.cursorIfUnchanged(),
	}
}

// rewriteTail copies the tail of the log into a new segment and indexes it there. The old bytes cannot
// be trusted: an fsync of them may have failed before the restart, and the operating system does
// not report that failure again.
func (r *replayer) rewriteTail(l *Log, tail segment.Tail, fs vfs.FS) error {
	h := segment.NewHeader(r.opts.Directory.ID(), l.Newest, l.Sealed)
	var first segment.Batch
	first.ResetFirst(h)
	var copies []segment.Record
	var places []segment.Loc
	err := r.chain.ReadTail(tail, func(rec *segment.Record) error {
		if rec.Kind != segment.Noop {
			places = append(places, first.Append(rec))
			copies = append(copies, *rec)
		}
		return nil
	})
	if err != nil || len(copies) == 0 {
		return err
	}
	if l.Writer, err = segment.Create(fs, r.opts.Directory.Segments(), h, &first); err != nil {
		return err
	}
	if err = l.Manifest.Add(h.Number, h.PrevLen); err != nil {
		return err
	}
	l.Newest = h.Number
	for i := range copies {
		if err := r.add(&copies[i], places[i]); err != nil {
			return err
		}
	}
	r.meta.Cursor = first.End()
	return nil
}

// noRemoveFS is a file system that ignores Remove.
type noRemoveFS struct{ vfs.FS }

// Remove implements [vfs.FS].
func (noRemoveFS) Remove(string) error { return nil }

// InMemory replays the log into an in-memory index. It makes the tail durable in place,
// because there is no space for a copy. The files argument is the file system of the background
// call of [Recover], which can resume at any time. InMemory freezes that file system so that the
// background call cannot create a segment between the directory listing and the read of the manifest.
func InMemory(o *Config, x *index.Index, files *vfs.Waiting) (*State, error) {
	var chain *segment.Chain
	err := files.Freeze(func() (err error) {
		chain, err = o.Directory.LoadLog(noRemoveFS{o.FS})
		return err
	})
	if err != nil {
		return nil, err
	}
	r, tail, err := replay(o, x, chain, false, x.Bounded)
	if err == nil {
		err = r.damageErr
	}
	if err != nil {
		return nil, err
	}
	if err := chain.Refresh(tail); err != nil {
		return nil, err
	}
	n := 0
	err = chain.ReadTail(tail, func(rec *segment.Record) error {
		n++
		if rec.Kind == segment.Noop {
			return nil
		}
		return r.add(rec, tail.Whole[n-1])
	})
	if err == nil {
		err = r.finish()
	}
	if err != nil {
		return nil, err
	}
	return r.result(chain.Len()), nil
}
