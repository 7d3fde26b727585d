package store

import (
	"cmp"
	"log/slog"
	"sync/atomic"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/core/scrub"
	"github.com/foci-store/foci/internal/protocol/record"
	"github.com/foci-store/foci/internal/storage/atrest"
	"github.com/foci-store/foci/internal/storage/commit"
	"github.com/foci-store/foci/internal/storage/compactor"
	"github.com/foci-store/foci/internal/storage/damage"
	"github.com/foci-store/foci/internal/storage/datadir"
	"github.com/foci-store/foci/internal/storage/health"
	"github.com/foci-store/foci/internal/storage/history"
	"github.com/foci-store/foci/internal/storage/index"
	"github.com/foci-store/foci/internal/storage/pace"
	"github.com/foci-store/foci/internal/storage/reader"
	"github.com/foci-store/foci/internal/storage/reads"
	"github.com/foci-store/foci/internal/storage/scrubber"
	"github.com/foci-store/foci/internal/storage/segment"
	"github.com/foci-store/foci/internal/storage/summarizer"
	"github.com/foci-store/foci/internal/storage/sums"
)

// Integrity finds and repairs damaged records. It owns the scrubber and the list of known damage.
type Integrity struct {
	id         foci.BackendID
	opts       *Options
	codec      atrest.Codec
	reader     *reader.Reader
	health     *health.Monitor
	queue      *commit.Queue
	compaction *compactor.Controls
	reads      *reads.API
	summaries  *summarizer.Summarizer
	device     *pace.Device

	scrub     atomic.Pointer[scrubber.Scrubber] // nil until the backend accepts writes
	scrubRate atomic.Int64                      // Options.ScrubRate, unless SetRates has changed it
	bad       damage.List
}

// ScrubStatus describes the scrub of a backend.
type ScrubStatus struct {
	scrubber.Status
	Bad  []damage.Record // known bad records, in the order of the log
	Over uint64          // damaged records that were found but are not listed
}

// startScrub starts the scrubber once the backend accepts writes.
func (b *Backend) startScrub(m *segment.Manifest) {
	delay := cmp.Or(b.opts.scrubDelay, scrubber.DelayFor(b.opts.ScrubEvery, b.reader.Visible().Totals().Records == 0))
	s := scrubber.New(scrubber.Config{
		Config: scrub.Config{Every: b.opts.ScrubEvery, Rate: b.integrity.scrubRate.Load()}, Delay: delay,
		FS: b.opts.FS, Dir: b.opts.Dir, Backend: b.id, Log: b.log, Now: b.opts.Now, Damage: &b.integrity.bad,
		Files: b.reader.Files(), Device: b.device, MaxSuspects: b.opts.scrubSuspects, MaySleep: b.opts.MaySleep,
		Source: &scrubSource{reader: b.reader, history: b.history, dir: b.dir, sums: b.sums, manifest: m, log: b.log, indexOptions: b.indexOptions()},
	})
	b.integrity.scrub.Store(s)
	s.SetRate(b.integrity.scrubRate.Load()) // the rate may have changed meanwhile
	s.Start()
}

// SetRates changes Options.ScrubRate and Options.CompactRate. The new rates also apply to running
// work.
func (b *Backend) SetRates(scrub, compact int64) {
	b.integrity.scrubRate.Store(scrub)
	b.compactRate.Store(compact)
	if s := b.integrity.scrub.Load(); s != nil {
		s.SetRate(scrub)
	}
}

// RequestScrub asks for a scrub of all records now.
//
// Kinds of errors: NotReady, ReadOnly (the disk was full at the start).
func (g *Integrity) RequestScrub() error {
	s := g.scrub.Load()
	if s == nil {
		if err := g.health.WriteRefusal(); err != nil {
			return err
		}
		return foci.Errorf(foci.NotReady, "backend %s is starting", g.id.Short())
	}
	s.Ask()
	return nil
}

// SaveDamage saves the list of damaged records in the background, so that the damage that reads have found is still known
// after a crash.
func (g *Integrity) SaveDamage() {
	if s := g.scrub.Load(); s != nil {
		s.SaveDamage()
	}
}

// addStats fills in the scrub fields of s.
func (g *Integrity) addStats(s *Stats) {
	if g.scrub.Load() == nil {
		return
	}
	st := g.scrub.Load().Status()
	s.Scrubbed, s.ScrubLate, s.IndexWrong = int64(st.Ended), st.Late, st.Wrong
	if st.Phase != scrub.Idle && st.Total > 0 {
		s.ScrubPart = float64(st.Done) / float64(st.Total)
	}
}

// maxShown is the maximum number of damaged records listed in a ScrubStatus. Further records are
// only counted.
const maxShown = 256

// ScrubStatus returns the scrub's progress and the known damage.
func (g *Integrity) ScrubStatus() (st ScrubStatus) {
	if s := g.scrub.Load(); s != nil {
		st.Status = s.Status()
	}
	st.Bad, st.Over = g.bad.All()
	if n := len(st.Bad); n > maxShown {
		st.Bad, st.Over = st.Bad[:maxShown], st.Over+uint64(n-maxShown)
	}
	return st
}

// scrubSource implements [scrubber.Source] for a backend.
type scrubSource struct {
	reader       *reader.Reader
	history      *history.Policy
	dir          *datadir.Dir
	sums         *sums.Sets
	manifest     *segment.Manifest
	log          *slog.Logger
	indexOptions *index.Options
}

func (s *scrubSource) Use() error                { return s.reader.Enter() }
func (s *scrubSource) Done()                     { s.reader.Leave() }
func (s *scrubSource) Index() *index.Index       { return s.reader.Index() }
func (s *scrubSource) Segments() []segment.Entry { return s.manifest.Entries() }
func (s *scrubSource) Visible() segment.Pos      { return s.sums.At() }

func (s *scrubSource) IndexDamaged(err error) {
	s.log.Error("the index disagrees with the log; restart the node to rebuild the index", "err", err)
	s.reader.Index().Distrust(s.indexOptions)
}

func (s *scrubSource) Forgotten(rec *segment.Record, loc segment.Loc) bool {
	return s.dir.Forgotten().Swept(rec) || s.reader.Visible().Forgotten().Has(rec.ID.Prefix(), loc)
}

func (s *scrubSource) MayBeDestroyed(rec *segment.Record) bool {
	return s.history.MayBeDestroyed(&rec.ID, &rec.Entry)
}

func (s *scrubSource) Dropped(rec *segment.Record, loc segment.Loc) (bool, error) {
	if s.dir.Forgotten().Swept(rec) {
		return true, nil
	}
	mayLack, err := s.history.MayLackRow(&rec.ID, &rec.Entry, loc)
	if mayLack || err != nil || rec.Op != record.OpChunk || !s.dir.MayHold(datadir.ShardRecords) {
		return mayLack, err
	}
	// A replaced form stays in the log after its chunk is destroyed. A chunk in use would still have its chunk row.
	if s.reader.Visible().Watermark(rec.ID).Version.Less(rec.Version) {
		return false, nil
	}
	isInUse, err := s.reader.Index().HasChunk(&rec.Record)
	return !isInUse, err
}
