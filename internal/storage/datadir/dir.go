package datadir

import (
	"crypto/rand"
	"log/slog"
	"slices"
	"sync/atomic"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/base/wait"
	"github.com/foci-store/foci/internal/core/diskgen"
	"github.com/foci-store/foci/internal/protocol/wire"
	"github.com/foci-store/foci/internal/storage/segment"
	"github.com/foci-store/foci/internal/storage/vfs"
)

// Config describes the directory to open.
type Config struct {
	FS      vfs.FS
	Dir     string
	Cluster string
	ID      foci.BackendID // ID is the expected backend. Zero accepts any backend.
	Now     func() int64
	Logger  *slog.Logger
	Origin  Origin

	// HistoryLimitSet reports that a history limit is configured; see [Dir.KeepsHistory].
	HistoryLimitSet bool
	// WriteRefusal returns the reason why the backend rejects writes, or nil.
	WriteRefusal func() error
}

// Dir is an open data directory. It is safe for concurrent use.
type Dir struct {
	opts        Config
	log         *slog.Logger
	hadManifest bool

	fileMu        wait.Mutex                // fileMu is held while backend.json, left.json or runs is written.
	identity      atomic.Pointer[identity]  // identity is the content of backend.json.
	forgottenFile atomic.Pointer[Forgotten] // forgottenFile is the content of left.json, or nil.

	keepsHistory atomic.Bool
	endAtOpen    atomic.Pointer[logEnd]               // endAtOpen is the end of the log at Open.
	runs         atomic.Pointer[runs]                 // runs is nil before the first call of BeginRun.
	visibleEnd   atomic.Pointer[segment.Pos]          // visibleEnd is the end of the newest visible batch, or nil before the first batch.
	progress     atomic.Pointer[transferProgressJSON] // progress is the progress saved since Open, or nil.
}

// Open reads and checks the identity of a directory that the caller has locked with [Lock]. If the
// directory has no identity, Open creates a new backend there. It does not change an existing backend; see
// [Dir.RaiseFormat].
func Open(c Config) (*Dir, error) {
	id, err := identify(&c)
	if err != nil {
		return nil, err
	}
	d := &Dir{opts: c, log: c.Logger.With("backend", id.Backend.Short()), hadManifest: !id.isUnlisted()}
	d.identity.Store(&id)
	if err := vfs.MakeDirPrivate(c.FS, c.Dir); err != nil {
		d.log.Warn("other users of the machine may be able to read the data; give the directory the mode 700", "dir", c.Dir, "err", err)
	}
	forgotten, err := d.readForgotten()
	if err != nil {
		return nil, err
	}
	d.forgottenFile.Store(forgotten)
	return d, nil
}

// ID returns the ID of the backend in the directory.
func (d *Dir) ID() foci.BackendID { return d.identity.Load().Backend }

// Segments returns the path of the subdirectory that holds the log.
func (d *Dir) Segments() string { return d.opts.FS.PathJoin(d.opts.Dir, SegmentsDir) }

// HadManifest reports whether the directory's format at Open includes a manifest and a length note.
func (d *Dir) HadManifest() bool { return d.hadManifest }

// LoadLog loads the log's segments through the given file system.
func (d *Dir) LoadLog(fs vfs.FS) (*segment.Chain, error) {
	if !d.HadManifest() {
		return segment.LoadUnlisted(fs, d.Segments(), d.ID())
	}
	return segment.Load(fs, d.Segments(), d.ID())
}

// Birth returns the disk generation, a random id that distinguishes this directory from earlier
// directories of the same backend. It is zero for a directory created by a release without disk
// generations.
func (d *Dir) Birth() foci.Birth { return d.identity.Load().Birth }

// IsNew returns true from when the directory is created or given a new generation until [Dir.ClearNew] is called.
// During that time, it is unknown whether this is the backend's first directory or the replacement for a lost
// directory.
func (d *Dir) IsNew() bool { return d.identity.Load().New }

// ClearNew durably clears the flags that [Dir.IsNew] and [Dir.IsIncomplete] report.
func (d *Dir) ClearNew() error {
	return d.updateIdentity(func(id *identity) error {
		id.New, id.Incomplete, id.Acknowledged, id.Former = false, false, false, foci.Birth{}
		return nil
	})
}

// Rebirth durably assigns a new disk generation, marks the directory as new, and stores the decision's fields
// HasAcknowledged and Accused. Use it when the directory may have served under its present generation, but has lost
// data since then.
func (d *Dir) Rebirth(o Origin, decision diskgen.Decision) error {
	return d.updateIdentity(func(id *identity) error {
		id.Acknowledged, id.Accused = decision.HasAcknowledged, decision.Accused
		return id.renew(o)
	})
}

// SetDiverged durably stores the verdict [diskgen.Diverged]. Only [Renew] clears it.
func (d *Dir) SetDiverged() error {
	return d.updateIdentity(func(id *identity) error {
		id.Diverged = true
		return nil
	})
}

// SetAccused durably replaces the stored value of [diskgen.Decision.Accused]. It writes nothing if the value is unchanged.
func (d *Dir) SetAccused(all []foci.BackendID) error {
	if slices.Equal(all, d.identity.Load().Accused) {
		return nil
	}
	return d.updateIdentity(func(id *identity) error {
		id.Accused = all
		return nil
	})
}

// Copy describes a directory that has just been opened. The caller must set the field Opening.
func (d *Dir) Copy() diskgen.Copy {
	id := d.identity.Load()
	return diskgen.Copy{
		Backend: id.Backend, Label: id.label().Generation(), History: d.History(), WasNamed: id.Birth == d.opts.Origin.Named,
		IsReplacement: id.Incomplete, HasAcknowledged: id.Acknowledged, Accused: id.Accused,
	}
}

func (id *identity) renew(o Origin) (err error) {
	// Leave the Former field unchanged if the layout has not accepted the present generation. Otherwise that field
	// would hold a generation that the layout never named, and the directory would look outdated.
	awaitsClaim := id.New && o.Named != id.Birth
	if !awaitsClaim {
		id.Former = id.Birth
	}
	id.New, id.Created = true, max(id.Created, o.Epoch) // Advance the Created field, or the directory would look older than the last refill.
	id.Birth, err = foci.NewUUID(rand.Reader)
	return err
}

// Label returns the directory's present label.
func (d *Dir) Label() Label { return d.identity.Load().label() }

// updateIdentity applies change to the identity and rewrites backend.json.
func (d *Dir) updateIdentity(change func(*identity) error) error {
	d.fileMu.Lock()
	defer d.fileMu.Unlock()
	if err := d.opts.WriteRefusal(); err != nil {
		return err // a directory that is still being opened may be in the middle of a migration
	}
	id := *d.identity.Load()
	if err := change(&id); err != nil {
		return err
	}
	if err := id.write(d.opts.FS, d.opts.FS.PathJoin(d.opts.Dir, IdentityFile)); err != nil {
		return foci.Errorf(foci.ReadOnly, "backend %s: cannot write the identity file: %w", d.opts.Dir, err)
	}
	d.identity.Store(&id)
	return nil
}

// LogEndAtOpen returns the end of the log at the time of Open, or zero if the log is damaged. The result is at least as
// high as every position that LogEnd returned in an earlier run, unless the directory was rolled back to an older copy.
func (d *Dir) LogEndAtOpen() wire.LogPos {
	if e := d.endAtOpen.Load(); e != nil {
		return logPos(e.found)
	}
	return wire.LogPos{}
}

// LogEnd returns a position that the log has durably reached. It never decreases while the directory is open.
func (d *Dir) LogEnd() wire.LogPos {
	if p := d.visibleEnd.Load(); p != nil {
		return logPos(*p)
	}
	if e := d.endAtOpen.Load(); e != nil {
		return logPos(e.synced)
	}
	return wire.LogPos{}
}

// VisibleEnd returns the end of the newest visible batch. It returns false before the first batch.
func (d *Dir) VisibleEnd() (segment.Pos, bool) {
	if p := d.visibleEnd.Load(); p != nil {
		return *p, true
	}
	return segment.Pos{}, false
}

// SetVisibleEnd records the end of a batch that has become visible.
func (d *Dir) SetVisibleEnd(end segment.Pos) { d.visibleEnd.Store(&end) }

func logPos(p segment.Pos) wire.LogPos {
	return wire.LogPos{Segment: p.Segment, Offset: int64(p.Offset)}
}

// logEnd is the end of a log that is being opened. The bytes between the positions in the synced and found fields may
// exist only in the page cache, if the previous process was killed.
type logEnd struct{ synced, found segment.Pos }

// SetLogEndAtOpen records the end of the log before recovery copies the tail to a new segment.
func (d *Dir) SetLogEndAtOpen(newest uint64, tail *segment.Tail) {
	synced := segment.Pos{Segment: newest, Offset: tail.Proven}
	end := logEnd{synced, synced}
	if n := len(tail.Whole); n > 0 {
		end.found = tail.Whole[n-1].End()
	}
	d.endAtOpen.CompareAndSwap(nil, &end)
}
