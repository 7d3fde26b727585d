package compactor

import (
	"encoding/json"
	"errors"
	"io/fs"
	"log/slog"
	"slices"
	"sync"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/storage/segment"
	"github.com/foci-store/foci/internal/storage/vfs"
)

const (
	copiedFile     = "copied.json"
	maxCopiedBytes = 4 << 20
)

// Originals tracks the segments that may still hold an original: a record that was copied elsewhere in the log.
// Originals remain after an abandoned compaction, and after the repair of a record. If the copy is dropped later, no
// index row refers to the original, but an index rebuild would restore it. While any such segment exists, the log may
// therefore hold more records of an object even if the index has only its tombstone.
type Originals struct {
	opts     *Config
	log      *slog.Logger
	manifest *segment.Manifest

	mu        sync.Mutex // guards the fields below and the file
	sources   []uint64   // content of the file: segments from which records were copied
	remaining []uint64   // the noted segments that still exist after the compaction or repair that copied from them
	firstCopy uint64     // firstCopy is the oldest segment that may hold a record copied from an existing source segment.
	temporary uint64     // temporary is the segment that is noted only while Originals.during runs, or 0.
}

// read loads the list of segments from its file. If that fails, any segment is assumed to hold
// originals.
func (o *Originals) read() {
	text, err := vfs.ReadFile(o.opts.FS, o.name(), maxCopiedBytes)
	if errors.Is(err, fs.ErrNotExist) {
		return
	}
	if err == nil {
		err = json.Unmarshal(text, &o.sources)
	}
	if err != nil {
		o.log.Warn("cannot read the list of partly compacted segments; tombstones are kept until all current segments have been compacted", "file", o.name(), "err", err)
		o.sources = nil
		for _, e := range o.manifest.Entries() {
			o.sources = append(o.sources, e.Number)
		}
	}
	o.remaining = slices.Clone(o.sources)
}

func (o *Originals) name() string { return o.opts.FS.PathJoin(o.opts.Dir, copiedFile) }

// AddSource durably records that records are about to be copied from a segment.
func (o *Originals) AddSource(number uint64) error {
	o.mu.Lock()
	defer o.mu.Unlock()
	if o.temporary == number {
		o.temporary = 0
	}
	return o.add(number)
}

// during notes a segment as holding originals while the step function runs. If that function succeeds, it must have
// removed the originals that it created.
func (o *Originals) during(number uint64, step func() error) error {
	o.mu.Lock()
	if o.temporary = 0; !slices.Contains(o.sources, number) {
		o.temporary = number
	}
	err := o.add(number)
	o.mu.Unlock()
	if err != nil {
		return err
	}
	o.MarkRemaining(number)
	if err := step(); err != nil {
		return err
	}
	o.mu.Lock()
	defer o.mu.Unlock()
	if o.temporary != number {
		return nil
	}
	same := func(n uint64) bool { return n == number }
	// Update the lists before the file. If the write fails, the next step then writes the segment to the file again.
	o.sources, o.remaining = slices.DeleteFunc(o.sources, same), slices.DeleteFunc(o.remaining, same)
	return o.write(o.sources)
}

// has reports whether a segment may hold originals.
func (o *Originals) has(number uint64) bool {
	o.mu.Lock()
	defer o.mu.Unlock()
	return slices.Contains(o.remaining, number)
}

// add notes a segment in the file. The caller holds o.mu.
func (o *Originals) add(number uint64) error {
	if slices.Contains(o.sources, number) {
		return nil
	}
	existing := slices.DeleteFunc(slices.Clone(o.sources), o.manifest.IsRemoved)
	if all := o.manifest.Entries(); len(existing) == 0 && len(all) > 0 {
		o.firstCopy = all[len(all)-1].Number
	}
	return o.write(append(existing, number))
}

// MayBeCopiedTo reports whether a segment may hold copies whose originals are still in the log. Unlike [Originals.Any], it also
// covers a running compaction.
func (o *Originals) MayBeCopiedTo(number uint64) bool {
	o.mu.Lock()
	defer o.mu.Unlock()
	return number >= o.firstCopy && slices.ContainsFunc(o.sources, func(n uint64) bool { return !o.manifest.IsRemoved(n) })
}

// write replaces the file. The caller holds o.mu.
func (o *Originals) write(noted []uint64) error {
	text, err := json.Marshal(noted)
	if err == nil {
		err = vfs.WriteFile(o.opts.FS, o.name(), text)
	}
	if err != nil {
		return foci.Errorf(foci.ReadOnly, "%s: %w", copiedFile, err)
	}
	o.sources = noted
	return nil
}

// MarkRemaining records that a segment remains although some of its records may have been copied.
func (o *Originals) MarkRemaining(number uint64) {
	o.mu.Lock()
	defer o.mu.Unlock()
	if slices.Contains(o.sources, number) && !slices.Contains(o.remaining, number) {
		o.remaining = append(o.remaining, number)
	}
}

// Any reports whether any segment may hold originals.
func (o *Originals) Any() bool { return len(o.Segments()) > 0 }

// Segments returns the segments that may hold originals.
func (o *Originals) Segments() []uint64 {
	o.mu.Lock()
	defer o.mu.Unlock()
	o.remaining = slices.DeleteFunc(o.remaining, o.manifest.IsRemoved)
	return slices.Clone(o.remaining)
}
