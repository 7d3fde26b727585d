package backfill

import (
	"bytes"
	"errors"
	"fmt"
	"log/slog"
	"slices"
	"syscall"
	"time"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/storage/commit"
	"github.com/foci-store/foci/internal/storage/index"
	"github.com/foci-store/foci/internal/storage/pace"
	"github.com/foci-store/foci/internal/storage/plan"
	"github.com/foci-store/foci/internal/storage/reader"
	"github.com/foci-store/foci/internal/storage/segment"
	"github.com/foci-store/foci/internal/storage/space"
)

const (
	stepBytes = 16 << 20 // stepBytes limits the memory of the records of one step.
	// recordBytes is the memory of a record without its variable parts.
	recordBytes = 512
	// commitRecords limits the records of one commit, because each commit delays the writes of clients.
	commitRecords = 256
)

// Config holds the parts of a backend that the backfill uses.
type Config struct {
	Reader   *reader.Reader
	Queue    *commit.Queue
	Manifest *segment.Manifest
	Disk     *space.Disk
	Device   *pace.Device
	Log      *slog.Logger
	Retry    time.Duration   // Retry is the delay after an error.
	Closing  <-chan struct{} // Closing is closed when the backend begins to close.
}

// filler is one run of the backfill.
type filler struct {
	Config
	turns *pace.Loop
}

var (
	errStepFull = errors.New("the step is full")
	errNoRoom   = errors.New("the disk is nearly full")
)

// Run returns when no detail row is missing, or when the backend begins to close. The reader must keep its index open
// until then.
func Run(c Config) {
	f := filler{Config: c, turns: c.Device.NewTask(pace.Normal, nil).Loop(c.Closing)}
	for logged := ""; ; {
		err := f.run()
		f.turns.Release()
		if err == nil || foci.KindOf(err) == foci.Closed {
			return
		}
		if foci.KindOf(err) != foci.Busy && err.Error() != logged {
			logged = err.Error()
			f.Log.Info("the index cannot be completed yet, so listings and sweeps may read the log", "err", err)
		}
		select {
		case <-c.Closing:
			return
		case <-time.After(c.Retry):
		}
	}
}

// run continues from the stored progress until the end or an error.
func (f *filler) run() error {
	progress, _, err := f.Reader.Index().Fill()
	if err != nil {
		return err
	}
	if progress == (index.Fill{}) {
		if progress, err = f.begin(); err != nil {
			return err
		}
	}
	if progress.Done {
		return f.describeAll()
	}
	f.Log.Info("adding rows for fast listings to the index", "segment", progress.Next.Segment, "last", progress.Last)
	for _, e := range f.Manifest.Entries() {
		if err := f.stageSegment(e, &progress); err != nil {
			return fmt.Errorf("segment %d: %w", e.Number, err)
		}
	}
	if err := f.describeAll(); err != nil {
		return err
	}
	if err := f.commit(&commit.FillStep{Progress: &index.Fill{Done: true}}); err != nil {
		return err
	}
	f.Log.Info("the index has all rows for fast listings")
	return nil
}

// begin makes the commits maintain detail rows, and finds the segments that may have records without such rows.
func (f *filler) begin() (progress index.Fill, err error) {
	if err := f.commit(&commit.FillStep{Progress: &index.Fill{}}); err != nil {
		return progress, err
	}
	f.Reader.Index().EnableDetails()
	if err := f.commit(&commit.FillStep{}); err != nil { // After this empty step, all records without detail rows are visible.
		return progress, err
	}
	if progress.Done = f.Reader.Visible().Totals().Records == 0; !progress.Done {
		if err := f.Queue.SealSegment(); err != nil {
			return progress, err
		}
		progress.Last = f.Reader.Visible().Segment() - 1
	}
	return progress, f.commit(&commit.FillStep{Progress: &progress})
}

func (f *filler) commit(step *commit.FillStep) error {
	if !f.Disk.HasRoom() {
		return errNoRoom
	}
	return f.Queue.Fill(step)
}

// await waits until the device's scheduler allows work on the given bytes.
func (f *filler) await(bytes int64) error {
	if !f.turns.Next(bytes) {
		return reader.Closed()
	}
	return nil
}

func memoryOf(s *index.Staged) int {
	return recordBytes + len(s.Name.Key) + len(s.Meta) + len(s.Extension) + len(s.Payload)
}

// stageSegment stages the records of a segment, starting at the position in progress.
func (f *filler) stageSegment(e segment.Entry, progress *index.Fill) error {
	for e.Number <= progress.Last && progress.Next.Segment <= e.Number {
		from := uint32(segment.HeaderSize)
		if progress.Next.Segment == e.Number {
			from = max(from, progress.Next.Offset)
		}
		staged, next, err := f.readHeaders(e, from)
		if err != nil {
			return err
		}
		for some := range slices.Chunk(staged, commitRecords) {
			if err := f.await(int64(len(some)) * recordBytes); err != nil {
				return err
			}
			if err := f.commit(&commit.FillStep{Stage: some}); err != nil {
				return err
			}
		}
		progress.Next = next
		if err := f.commit(&commit.FillStep{Progress: progress}); err != nil {
			return err
		}
	}
	return nil
}

// readHeaders returns the records of one step, and the position after them. It skips damaged records, which get their rows
// when they are repaired.
func (f *filler) readHeaders(e segment.Entry, from uint32) (staged []*index.Staged, next segment.Pos, err error) {
	if err := f.await(0); err != nil {
		return nil, next, err
	}
	next = segment.Pos{Segment: e.Number + 1}
	size := 0
	add := func(h *segment.RecordHeader, loc segment.Loc) error {
		if size >= stepBytes {
			next = loc.Start()
			return errStepFull
		}
		if h.Kind == segment.Object && plan.MayHaveDetails(&h.Record.Record) {
			s := &index.Staged{Record: h.Record, Loc: loc}
			s.Meta, s.Extension, s.Payload = bytes.Clone(h.Meta), bytes.Clone(h.Extension), nil
			if h.Manifest && h.Shard.IsFull() {
				s.Payload = bytes.Clone(h.Payload)
			}
			staged, size = append(staged, s), size+memoryOf(s)
		}
		return f.await(int64(loc.HeaderLen))
	}
	file, err := f.Reader.Files().Acquire(e.Number)
	if err == nil {
		err = file.WalkAroundBadSectors(from, e.Sealed, add, func(_, _ uint32) error { return f.probe() })
		file.Done()
	}
	if errors.Is(err, errStepFull) || errors.Is(err, segment.ErrRemoved) { // Compaction has copied the removed records.
		err = nil
	}
	if f.isDamage(err) {
		f.Log.Warn("skipping the unreadable rest of a segment; its records get their rows for fast listings when they are repaired", "segment", e.Number, "err", err)
		err = nil
	}
	return staged, next, err
}

// isDamage reports whether a read has failed because the segment is damaged, while the disk still serves other reads.
// Retrying such a segment would keep the disk busy with its bad sectors, and the later segments would never get their
// rows.
func (f *filler) isDamage(err error) bool {
	if !reader.ShowsDamage(err) && !errors.Is(err, syscall.EIO) {
		return false
	}
	return f.probe() == nil
}

// probe fails if the disk is unavailable. Such a disk may come back with all its records intact, so the backfill must
// not skip them.
func (f *filler) probe() error { return f.Reader.Files().Probe(f.Reader.Visible().Segment()) }
