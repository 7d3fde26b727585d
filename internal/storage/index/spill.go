package index

import (
	"context"
	"errors"
	"io/fs"
	"time"

	"github.com/cockroachdb/pebble/v2"
	"github.com/cockroachdb/pebble/v2/objstorage/objstorageprovider"
	"github.com/cockroachdb/pebble/v2/sstable"
	pebblevfs "github.com/cockroachdb/pebble/v2/vfs"
)

// spillName is the temporary file in the index's directory to which a table is written before
// Pebble ingests it.
const spillName = "spill"

const (
	// spillRetry is how often a spill that failed is tried again.
	spillRetry = 100 * time.Millisecond
	// spillTries is the number of failures after which the index counts as full, so that
	// callers stop waiting for a failing disk.
	spillTries = 10
	// maxSublevels is the number of level 0 sublevels at which spills wait, because each lookup
	// searches all of them. Pebble applies such a limit to writes but not to ingests.
	maxSublevels = 100
	// unthrottledSublevels is the number of sublevels at which compactions are no longer throttled.
	unthrottledSublevels = 24
)

// commit makes rows visible, all at once. It waits while both tables are full.
func (x *Index) commit(r *Rows) error {
	if x.readOnly {
		return pebble.ErrReadOnly
	}
	x.mu.Lock()
	defer x.mu.Unlock()
	for x.isTableFull() && x.frozen != nil {
		if err := x.awaitSpill(); err != nil {
			return err
		}
	}
	select {
	case <-x.gone:
		return ErrGone
	default:
	}
	for i := range r.changes {
		c := &r.changes[i]
		key := r.memory[c.key:c.row]
		if key[0] == rowObject && !c.deleted {
			x.ids.add((*idKey)(key[1:]))
		}
		if key[0] == rowName && !c.deleted {
			x.absent.cut(key, r.memory[c.row:c.end])
		}
		x.active.put(key, r.memory[c.row:c.end], c.deleted)
	}
	if x.isTableFull() && x.frozen == nil {
		x.freeze()
	}
	return nil
}

// freeze starts to spill the active table. The caller must hold x.mu for writing, and no other
// spill may be running.
func (x *Index) freeze() {
	x.frozen, x.active = x.active, x.spare
	if x.spare = nil; x.active == nil {
		x.active = newTable()
	}
	x.spilled = make(chan struct{})
	go x.spill(x.frozen, x.spilled)
}

// awaitSpill waits for the running spill. The caller holds x.mu for writing; awaitSpill releases
// the lock while it waits.
func (x *Index) awaitSpill() error {
	t, spilled := x.frozen, x.spilled
	x.mu.Unlock()
	defer x.mu.Lock()
	select {
	case <-spilled:
	case <-x.gone:
		return ErrGone
	}
	if x.frozenIs(t) { // the spill was abandoned
		return ErrGone
	}
	return nil
}

func (x *Index) frozenIs(t *table) bool {
	x.mu.RLock()
	defer x.mu.RUnlock()
	return x.frozen == t
}

// spill writes a frozen table to Pebble, and tries until it succeeds or the index is
// closed. It waits while compaction is far behind.
func (x *Index) spill(t *table, spilled chan struct{}) {
	defer close(spilled)
	var over func()
	defer func() {
		if over != nil {
			over()
		}
	}()
	for failed := 0; ; {
		if !x.tooManySublevels() {
			err := x.ingest(t)
			if err == nil {
				break
			}
			x.setWriteError(err)
		}
		if x.Trouble() != "" {
			failed++
		}
		if failed >= spillTries && over == nil && x.files != nil {
			over = x.files.Stuck()
		}
		select {
		case <-x.gone:
			return
		case <-x.closing:
			return
		case <-time.After(spillRetry):
		}
	}
	x.recovered()
	x.mu.Lock()
	x.frozen, x.recent = nil, new(recentRows)
	x.mu.Unlock()
	x.keep(t.empty())
}

// DiskBytes returns the size of the index's files.
func (x *Index) DiskBytes() uint64 {
	if x.files == nil {
		return 0
	}
	return pebbleOf(x).Metrics().DiskSpaceUsage()
}

// tooManySublevels reports whether Pebble has too many uncompacted tables. A fork never compacts its
// tables.
func (x *Index) tooManySublevels() bool {
	if x.files == nil {
		return false
	}
	n := pebbleOf(x).Metrics().Levels[0].Sublevels
	x.behind.Store(n >= unthrottledSublevels)
	return n >= maxSublevels
}

// ingest atomically and durably adds a frozen table to Pebble. Atomicity matters. If rows were
// stored without their cursor, replay would count their records twice. If a cursor were stored
// without its rows, replay would skip their records.
func (x *Index) ingest(t *table) error {
	path := x.fs.PathJoin(x.dir, spillName)
	if err := x.writeSpill(path, t); err != nil {
		return errors.Join(err, x.removeSpill())
	}
	return pebbleOf(x).Ingest(context.Background(), []string{path})
}

func (x *Index) writeSpill(path string, t *table) error {
	f, err := x.fs.Create(path, pebblevfs.WriteCategoryUnspecified)
	if err != nil {
		return err
	}
	w := sstable.NewWriter(objstorageprovider.NewFileWritable(f), pebbleOf(x).spilled)
	for kind := range rowKinds {
		for _, k := range t.sortedKind(kind) {
			key := &t.keys[k]
			r := &t.rows[key.newest]
			switch {
			case r.deleted:
				err = w.Delete(key.key)
			default:
				err = w.Set(key.key, r.row)
			}
			if err != nil {
				return errors.Join(err, w.Close())
			}
		}
	}
	return w.Close()
}

// sortedKind returns all keys of a kind in order. The table must be frozen.
func (t *table) sortedKind(kind int) []uint32 {
	o := &t.kinds[kind]
	var all []uint32
	runs := o.sorted(t.keys, o.arrived)
	for i := len(runs) - 1; i >= 0; i-- {
		all = mergeRuns(t.keys, runs[i], all)
	}
	return all
}

// removeSpill removes the file left by a failed spill or a crash.
func (x *Index) removeSpill() error {
	err := x.fs.Remove(x.fs.PathJoin(x.dir, spillName))
	if errors.Is(err, fs.ErrNotExist) {
		return nil
	}
	return err
}

// Flush makes all earlier commits durable.
func (x *Index) Flush() error {
	x.mu.Lock()
	defer x.mu.Unlock()
	t := x.active        // a commit may freeze this table while the lock is released
	if x.frozen != nil { // spill the older rows first
		if err := x.awaitSpill(); err != nil {
			return err
		}
	}
	for len(t.rows) > 0 && (x.active == t || x.frozen == t) {
		if x.frozen == nil {
			x.freeze()
		}
		if err := x.awaitSpill(); err != nil {
			return err
		}
	}
	return nil
}
