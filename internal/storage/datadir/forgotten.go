package datadir

import (
	"cmp"
	"encoding/json"
	"errors"
	"hash/crc32"
	"io/fs"
	"maps"
	"slices"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/core/ring"
	"github.com/foci-store/foci/internal/storage/segment"
	"github.com/foci-store/foci/internal/storage/vfs"
)

const (
	LeftFile            = "left.json"
	maxLeftBytes        = 64 << 20 // enough for the most token ranges and buckets
	maxForgottenEntries = 64       // most entries in left.json; older entries are discarded
	maxForgottenRanges  = 1 << 18  // most token ranges in all entries, up to 45 bytes each; a single ring has fewer
)

// Forgotten is the content of left.json: the token ranges that [store.Ranges.Forget] has deleted. The index has the
// same information but can be lost. Without this file, an index rebuild would restore the
// forgotten records from the log. If the backend then owned the range again, objects that the
// cluster has since deleted would reappear.
type Forgotten struct {
	Times []forgottenEntry `json:"times"`
	// Buckets holds the epoch of the last sweep that dropped each bucket. Replay ignores the bucket's older records.
	Buckets map[string]foci.Epoch `json:"buckets,omitempty"`
	Sum     *uint32               `json:"sum"` // CRC-32C of the encoded Times and Buckets; absent in the oldest files
}

func (l *Forgotten) sum() uint32 {
	text, _ := json.Marshal(l.Times) // numbers can always be encoded
	if len(l.Buckets) > 0 {
		buckets, _ := json.Marshal(l.Buckets)
		text = append(text, buckets...)
	}
	return crc32.Checksum(text, crc32.MakeTable(crc32.Castagnoli))
}

// forgottenEntry describes one call of [store.Ranges.Forget].
type forgottenEntry struct {
	Before      foci.Epoch  `json:"before"` // records of earlier epochs are ignored
	TokenRanges [][2]uint64 `json:"arcs"`   // first and last prefix, ascending
}

// Has reports whether replay must ignore a record with this prefix and epoch.
func (l *Forgotten) Has(prefix uint64, e foci.Epoch) bool {
	return l != nil && slices.ContainsFunc(l.Times, func(t forgottenEntry) bool {
		if e >= t.Before {
			return false
		}
		i, _ := slices.BinarySearchFunc(t.TokenRanges, prefix, func(a [2]uint64, p uint64) int { return cmp.Compare(a[1], p) })
		return i < len(t.TokenRanges) && t.TokenRanges[i][0] <= prefix
	})
}

// Swept reports whether a sweep has dropped a record, or has begun to drop the record's bucket.
func (l *Forgotten) Swept(rec *segment.Record) bool {
	return l != nil && rec.Epoch < l.Buckets[rec.Name.Bucket]
}

// Ranges returns the token ranges of all entries.
func (l *Forgotten) Ranges() (all []ring.TokenRange) {
	for i := range l.Times {
		all = append(all, l.Times[i].tokenRanges()...)
	}
	return all
}

// Forgotten returns the content of left.json, or nil if there is no such file. The caller must not modify it.
func (d *Dir) Forgotten() *Forgotten { return d.forgottenFile.Load() }

// with returns a copy of l with one more entry. Ranges that the new entry supersedes are
// removed from older entries.
func (l *Forgotten) with(tokenRanges []ring.TokenRange, before foci.Epoch) *Forgotten {
	times, n := []forgottenEntry{newForgottenEntry(tokenRanges, before)}, len(tokenRanges)
	if l == nil {
		return &Forgotten{Times: times}
	}
	for _, t := range slices.Backward(l.Times) {
		if t.Before <= before {
			t = newForgottenEntry(ring.Outside(slices.Concat(ring.Outside(t.tokenRanges()), tokenRanges)), t.Before)
		}
		if n += len(t.TokenRanges); len(times) == maxForgottenEntries || n > maxForgottenRanges {
			break
		}
		if len(t.TokenRanges) > 0 {
			times = append(times, t)
		}
	}
	slices.Reverse(times)
	return &Forgotten{Times: times, Buckets: l.Buckets}
}

func newForgottenEntry(tokenRanges []ring.TokenRange, before foci.Epoch) forgottenEntry {
	t := forgottenEntry{Before: before}
	for _, a := range tokenRanges {
		t.TokenRanges = append(t.TokenRanges, [2]uint64{a.First, a.Last})
	}
	return t
}

func (t *forgottenEntry) tokenRanges() (all []ring.TokenRange) {
	for _, a := range t.TokenRanges {
		all = append(all, ring.TokenRange{First: a[0], Last: a[1]})
	}
	return all
}

// readForgotten reads left.json. It returns nil if the file does not exist, which is the usual case.
func (d *Dir) readForgotten() (*Forgotten, error) {
	name := d.opts.FS.PathJoin(d.opts.Dir, LeftFile)
	text, err := vfs.ReadFile(d.opts.FS, name, maxLeftBytes)
	if errors.Is(err, fs.ErrNotExist) {
		return nil, nil
	}
	l := new(Forgotten)
	if err == nil {
		err = json.Unmarshal(text, l)
	}
	if err == nil && l.Sum != nil && *l.Sum != l.sum() {
		err = errors.New("the checksum does not match")
	}
	if err != nil {
		return nil, &foci.Error{
			Kind: foci.ReadOnly, Op: "open backend", Where: name, Msg: "the file cannot be read", Err: err,
			Fix: "remove the file and restart the node; if the index is also lost, objects that were deleted on other backends may then reappear",
		}
	}
	return l, nil
}

// SaveForgotten adds an entry to left.json unless the entry exists. [store.Ranges.Forget] calls SaveForgotten even
// if it has deleted nothing, because an earlier call may have stopped before writing the file.
func (d *Dir) SaveForgotten(tokenRanges []ring.TokenRange, cutoffEpoch foci.Epoch) error {
	d.fileMu.Lock()
	defer d.fileMu.Unlock()
	previous, entry := d.forgottenFile.Load(), newForgottenEntry(tokenRanges, cutoffEpoch)
	exists := previous != nil && slices.ContainsFunc(previous.Times, func(t forgottenEntry) bool {
		return t.Before >= cutoffEpoch && slices.Equal(t.TokenRanges, entry.TokenRanges)
	})
	if len(tokenRanges) == 0 || exists {
		return nil
	}
	return d.writeForgotten(previous.with(tokenRanges, cutoffEpoch))
}

// SaveForgottenBuckets notes in left.json that the buckets' records below cutoffEpoch are about to be deleted.
func (d *Dir) SaveForgottenBuckets(buckets []string, cutoffEpoch foci.Epoch) error {
	d.fileMu.Lock()
	defer d.fileMu.Unlock()
	previous := cmp.Or(d.forgottenFile.Load(), new(Forgotten))
	if !slices.ContainsFunc(buckets, func(name string) bool { return previous.Buckets[name] < cutoffEpoch }) {
		return nil
	}
	l := &Forgotten{Times: previous.Times, Buckets: map[string]foci.Epoch{}}
	maps.Copy(l.Buckets, previous.Buckets)
	for _, name := range buckets {
		l.Buckets[name] = max(l.Buckets[name], cutoffEpoch)
	}
	return d.writeForgotten(l)
}

// writeForgotten replaces left.json. The caller holds fileMu.
func (d *Dir) writeForgotten(l *Forgotten) error {
	sum := l.sum()
	l.Sum = &sum
	text, err := json.Marshal(l)
	if err == nil {
		err = vfs.WriteFile(d.opts.FS, d.opts.FS.PathJoin(d.opts.Dir, LeftFile), text)
	}
	if err != nil {
		return foci.Errorf(foci.ReadOnly, "%s: %w", LeftFile, err)
	}
	d.forgottenFile.Store(l)
	return nil
}
