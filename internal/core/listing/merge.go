package listing

import (
	"slices"
	"strings"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/core/mutant"
	"github.com/foci-store/foci/internal/protocol/wire"
)

// Page holds the keys that one backend of a group returned, validated by [Check].
type Page struct {
	Group   foci.Group
	Backend foci.BackendID
	Owns    func(key string) bool // Owns is the backend's [Backend.Owns].
	*wire.ListReply
}

// entry is one key of the merged pages.
type entry struct {
	*wire.Listed        // Listed comes from the backend with the newest state.
	settled      bool   // all groups agree, or a quorum read has decided
	prefix       string // prefix is the key's common prefix, or empty if the key is listed by itself.
	skips        bool   // a backend skipped the prefix's remaining keys after this key
}

// occurrence is one occurrence of a key in one backend's page.
type occurrence struct {
	*wire.Listed
	page *Page
}

// merge combines the pages returned for one request. The pages come from all backends of the given
// number of groups. If any backend has more keys, the truncated result is true, and the endKey result is
// the earliest end of such a backend's page. The entries stop at that key, so that no key is
// skipped.
func merge(pages []Page, groups int, prefix, delimiter string) (entries []entry, endKey string, truncated bool) {
	var runs [][]occurrence
	total := 0
	for i := range pages {
		p := &pages[i]
		if p.More {
			if end := p.end(prefix, delimiter); !truncated || end < endKey {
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
	entries = make([]entry, 0, total/max(1, groups)+1)
	last, confirmed := "", "" // the latest common prefix, and the latest one with a confirmed key
	for all := sorted(runs); len(all) > 0; {
		n := 1
		for n < len(all) && all[n].Key == all[0].Key {
			n++
		}
		if truncated && all[0].Key > endKey && !mutant.On(mutant.PagesUnbounded) {
			break
		}
		e := fold(all[:n], groups)
		if p, ok := CommonPrefix(e.Key, prefix, delimiter); ok {
			if p != last {
				last = p
			}
			e.prefix = last
			if e.settled && p != confirmed {
				if e.settled = ownersAgree(all[:n], groups); e.settled && e.ReplicaState.Exists() {
					confirmed = p
				}
			}
		}
		entries = append(entries, e)
		all = all[n:]
	}
	return entries, endKey, truncated
}

// end returns the last key that the page covers.
func (p *Page) end(prefix, delimiter string) string {
	if p.Until != "" {
		return p.Until
	}
	last := &p.Keys[len(p.Keys)-1]
	if common, ok := CommonPrefix(last.Key, prefix, delimiter); ok && last.Skips {
		return Behind(common)
	}
	return last.Key
}

// fold combines all backends' entries for one key. A group that omits the key counts as
// reporting that the object does not exist.
func fold(same []occurrence, groups int) entry {
	e := entry{Listed: same[0].Listed, skips: same[0].Skips}
	agreed, replicas := true, 1
	for i := 1; i < len(same); i++ {
		m := &same[i]
		agreed = agreed && m.ReplicaState.Same(&same[0].ReplicaState)
		e.skips = e.skips || m.Skips
		if !slices.ContainsFunc(same[:i], func(o occurrence) bool { return o.page.Group == m.page.Group }) {
			replicas++
		}
		// Among equal replica states, prefer the entry with metadata, which only one replica sends.
		// Next, prefer an entry with a tag, which older builds omit.
		if e.ReplicaState.Newest.Less(m.ReplicaState.Newest) || e.ReplicaState.Newest == m.ReplicaState.Newest && (m.Described || !e.Described && e.Tag.Content == wire.Untagged) {
			e.Listed = m.Listed
		}
	}
	e.settled = agreed && replicas == groups
	return e
}

// ownersAgree reports whether a representative's owners in all groups have returned the key with the
// same state. During and after a rebalance, another backend may hold an outdated copy of the key. That
// copy must not confirm the prefix: the owner omits removed keys, so nothing would contradict the copy.
func ownersAgree(same []occurrence, groups int) bool {
	owned := slices.DeleteFunc(slices.Clone(same), func(o occurrence) bool { return o.page.Owns != nil && !o.page.Owns(o.Key) })
	return len(owned) > 0 && fold(owned, groups).settled
}

// sorted merges sorted runs pairwise into one run.
func sorted(runs [][]occurrence) []occurrence {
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
	out := make([]occurrence, 0, len(a)+len(b))
	for len(a) > 0 && len(b) > 0 {
		if strings.Compare(a[0].Key, b[0].Key) <= 0 {
			out, a = append(out, a[0]), a[1:]
		} else {
			out, b = append(out, b[0]), b[1:]
		}
	}
	return append(append(out, a...), b...)
}
