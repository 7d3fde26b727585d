package listing

import (
	"slices"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/core/mutant"
	"github.com/foci-store/foci/internal/core/sorted"
	"github.com/foci-store/foci/internal/protocol/wire"
)

// entry is one key of the merged pages.
type entry struct {
	*wire.Listed        // Listed comes from the backend with the newest state.
	settled      bool   // a quorum of owners agrees, or a quorum read has decided
	prefix       string // prefix is the key's common prefix, or empty if the key is listed by itself.
	skips        bool   // a backend skipped the prefix's remaining keys after this key
	alone        bool   // alone is the value of [Item.Alone].
}

// occurrence is one occurrence of a key in one backend's page.
type occurrence struct {
	*wire.Listed
	from *source
}

// merge combines the backends' pages. If any backend has more keys, the truncated result is true, and the endKey result
// is the lowest key at which such a backend's page ends. The entries stop at that key, so that no key is skipped.
func (f *Fetch) merge() (entries []entry, endKey string, truncated bool) {
	q := &f.gather.q
	var runs [][]occurrence
	total := 0
	for _, p := range f.gather.sources {
		if p.More {
			if end := p.end(q); !truncated || end < endKey {
				endKey, truncated = end, true
			}
		}
		run := make([]occurrence, len(p.Keys))
		for k := range p.Keys {
			run[k] = occurrence{&p.Keys[k], p}
		}
		runs = append(runs, run)
		total += len(run)
	}
	entries = make([]entry, 0, total/f.quorum.Need+1)
	confirmed := "" // the latest common prefix with a confirmed key
	for all := mergeAll(runs); len(all) > 0; {
		n := 1
		for n < len(all) && all[n].Key == all[0].Key {
			n++
		}
		if truncated && all[0].Key > endKey && !mutant.On(mutant.PagesUnbounded) {
			break
		}
		if prefix, grouped := CommonPrefix(all[0].Key, q.Prefix, q.Delimiter); !grouped || prefix != confirmed {
			e := f.fold(all[:n])
			e.prefix = prefix
			if e.settled && e.ReplicaState.Exists() {
				confirmed = prefix
			}
			entries = append(entries, e)
		}
		all = all[n:]
	}
	return entries, endKey, truncated
}

// end returns the last key that the backend's responses cover.
func (s *source) end(q *wire.List) string {
	if s.Until != "" {
		return s.Until
	}
	last := &s.Keys[len(s.Keys)-1]
	if common, ok := CommonPrefix(last.Key, q.Prefix, q.Delimiter); ok && last.Skips {
		return Behind(common)
	}
	return last.Key
}

// fold combines all backends' entries for one key. Only the key's in-sync owners count. During and after a
// rebalance, another backend may hold an outdated copy. If the owners omitted their tombstones, that copy would make a
// removed key appear to exist.
func (f *Fetch) fold(same []occurrence) (e entry) {
	token := foci.ObjectID(foci.Name{Bucket: f.gather.q.Bucket, Key: same[0].Key}).Prefix()
	agreed, alone, shown, owners := true, true, false, 0
	for _, m := range same {
		e.skips = e.skips || m.Skips // An outdated copy also hides the backend's later keys under the prefix.
		if !f.quorum.Counts(m.from.Member, m.from.coverage, token) {
			continue
		}
		if e.Listed == nil {
			e.Listed = m.Listed
		}
		owners++
		if alone = alone && m.Alone; mutant.On(mutant.AloneOnOne) {
			alone = slices.ContainsFunc(same, func(m occurrence) bool { return m.Alone })
		}
		agreed = agreed && m.ReplicaState.Same(&e.ReplicaState)
		shown = shown || f.walk.shows(&m.ReplicaState)
		// Among equal replica states, prefer the entry with metadata, which only one replica sends.
		// Next, prefer an entry with a tag.
		if e.ReplicaState.Newest.Less(m.ReplicaState.Newest) || e.ReplicaState.Newest == m.ReplicaState.Newest && (m.Described || !e.Described && e.Tag.Content == wire.Untagged) {
			e.Listed = m.Listed
		}
	}
	switch {
	case owners == 0:
		e.Listed, e.settled = &wire.Listed{Key: same[0].Key}, true
	case agreed && (owners >= f.quorum.Need || mutant.On(mutant.MinorityListed)):
		e.settled, e.alone = true, alone
	case !shown: // Some owners may omit a tombstone that others return. If no owner has the object, no read can find it.
		e.settled = !f.isConsistent() || f.quorum.Count(token, f.coverage((*source).hasResponded)) == len(f.quorum.Groups)
	}
	return e
}

// mergeAll merges sorted runs pairwise into one run.
func mergeAll(runs [][]occurrence) []occurrence {
	for len(runs) > 1 {
		var next [][]occurrence
		for i := 0; i+1 < len(runs); i += 2 {
			next = append(next, join(runs[i], runs[i+1]))
		}
		if len(runs)%2 == 1 {
			next = append(next, runs[len(runs)-1])
		}
		runs = next
	}
	if len(runs) == 0 {
		return nil
	}
	return runs[0]
}

// join merges two sorted runs.
func join(a, b []occurrence) []occurrence {
	return sorted.Merge(a, b, func(x, y *occurrence) bool { return x.Key < y.Key })
}
