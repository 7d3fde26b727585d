package rebalance

import (
	"cmp"
	"context"
	"sync/atomic"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/cluster/layout"
	"github.com/foci-store/foci/internal/protocol/record"
	"github.com/foci-store/foci/internal/protocol/wire"
)

// merger pulls logs for a change of groups. It differs from a range move's pull in two ways:
//
//  1. It stores an object's content before its history. A record that a tombstone has replaced therefore never
//     becomes content, and no ghosts have to be deleted afterwards.
//  2. If the backend is serving, it honors the backend's promises. See [merger.storeServing].
type merger struct {
	*puller
	layout  *layout.Snapshot
	serving bool          // serving reports whether the backend is in quorum for the bucket.
	bytes   *atomic.Int64 // bytes counts the payload that was received.
}

// gap describes the records of one object that the source has and the backend lacks.
type gap struct {
	base    foci.Version // base is the source's base.
	newest  foci.Version // newest is the source's newest version.
	content foci.Version // content is the oldest missing version from the base up, or zero.
	history foci.Version // history is the oldest missing version below the base, or zero.
	// entire reports whether the log can be pulled from its start, together with other logs. It is set if such a pull
	// repeats few bytes and its first response includes the base.
	entire bool
}

// maxRepeatedBytes limits the duplicate payload that a backend pulls in order to save a request.
const maxRepeatedBytes = 4 << 10

// pullMissing pulls the records of the given objects that the backend lacks.
//
// A throttled copy skips the appends that arrive while it runs, and the next stage copies them. Otherwise a fast writer
// could keep the copy from ending.
func (m *merger) pullMissing(ctx context.Context, ids []foci.ID) error {
	var entire []foci.ID
	until := make(map[foci.ID]foci.Version)
	for len(ids) > 0 {
		logs, err := m.outlinesOf(ctx, ids[:min(len(ids), idsPerPull)], foci.Version{})
		if m.skips(ids[0], err) {
			ids = ids[1:]
			continue
		}
		for i := 0; i < len(logs) && err == nil; i++ {
			var g gap
			if g, err = m.gapOf(ctx, ids[i], &logs[i]); !m.serving && !g.newest.IsZero() {
				until[ids[i]] = g.newest.Next()
			}
			if g.entire {
				entire = append(entire, ids[i])
			} else if err == nil {
				err = m.fill(ctx, ids[i], &g, until)
			}
		}
		if err != nil {
			return err
		}
		ids = ids[len(logs):]
	}
	return m.pullLogs(ctx, entire, foci.Version{}, until)
}

// fill pulls the missing content of one object, and then its missing history.
func (m *merger) fill(ctx context.Context, id foci.ID, g *gap, until map[foci.ID]foci.Version) error {
	if !g.content.IsZero() {
		if err := m.pullLogs(ctx, []foci.ID{id}, g.content, until); err != nil {
			return err
		}
	}
	state, err := m.to.ReplicaState(id)
	if err != nil || g.history.IsZero() || state.Base.Less(g.base) { // The base is missing if the source cannot read it.
		return err
	}
	return m.pullLogs(ctx, []foci.ID{id}, g.history, map[foci.ID]foci.Version{id: g.base})
}

// gapOf compares the source's log with the local log. The page argument is the first page of the source's outline.
func (m *merger) gapOf(ctx context.Context, id foci.ID, page *wire.FetchReply) (g gap, err error) {
	var records, total, repeated int
	baseFits := true
	err = m.eachEntry(ctx, id, page, func(e *record.Entry) error {
		records, total, g.newest = records+1, total+int(e.Length), e.Version
		if e.Op.IsBase() {
			g.base, g.history, g.content = e.Version, cmp.Or(g.history, g.content), foci.Version{}
			baseFits = records == 1 || records <= maxLogEntries && total <= foci.MaxPayload-targetBodyBytes
		}
		holds, err := m.to.Holds(id, e.Version)
		if holds {
			repeated += int(e.Length)
		} else if g.content.IsZero() {
			g.content = e.Version
		}
		return err
	})
	isChunk, lacks := records == 0, !cmp.Or(g.content, g.history).IsZero() // The outline of a chunk is empty.
	g.entire = err == nil && (isChunk || lacks && baseFits && repeated <= maxRepeatedBytes)
	return g, err
}

// eachEntry calls f for the entries of an outline's page and of all later pages.
func (m *merger) eachEntry(ctx context.Context, id foci.ID, page *wire.FetchReply, f func(*record.Entry) error) error {
	for {
		for i := range page.Entries {
			if err := f(&page.Entries[i].Entry); err != nil {
				return err
			}
		}
		if !page.More || len(page.Entries) == 0 {
			return nil
		}
		logs, err := m.outlinesOf(ctx, []foci.ID{id}, page.Entries[len(page.Entries)-1].Version.Next())
		if err != nil {
			return err
		}
		page = &logs[0]
	}
}

// sourceLacks reports whether the source lacks a record of the local content and has promised to reject that record.
// The local content starts at the base argument. Replicas also differ because of writes in flight, but such writes are
// newer than the promise.
//
// A record below the source's base counts as missing from the source, because a merge adds history without marking it
// as in doubt.
func (m *merger) sourceLacks(ctx context.Context, id foci.ID, base foci.Version) (bool, error) {
	ours := make(map[foci.Version]bool)
	for from, more := base, true; more && !m.promised.Less(from); {
		log, err := m.localOutline(&wire.Fetch{ID: id, From: from, To: m.promised, Limit: wire.MaxFetchEntries})
		if err != nil {
			return false, err
		}
		for i := range log.Entries {
			ours[log.Entries[i].Version], from = true, log.Entries[i].Version.Next()
		}
		more = log.More && len(log.Entries) > 0
	}
	if len(ours) == 0 {
		return false, nil
	}
	replaced := false
	logs, err := m.outlinesOf(ctx, []foci.ID{id}, base)
	if err == nil {
		err = m.eachEntry(ctx, id, &logs[0], func(e *record.Entry) error {
			delete(ours, e.Version)
			replaced = replaced || e.Op.IsBase() && base.Less(e.Version)
			return nil
		})
	}
	return len(ours) > 0 || replaced, err
}
