package rebalance

import (
	"bytes"
	"context"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/core/compaction"
	"github.com/foci-store/foci/internal/protocol/record"
	"github.com/foci-store/foci/internal/protocol/wire"
	"github.com/foci-store/foci/internal/storage/store"
)

// maxScan is the number of rows after which Histories yields a progress marker.
const maxScan = 1 << 15

// historyMarker is the sum of an object that only marks the progress of a listing.
var historyMarker = record.Sum{Lo: 1}

// Histories calls yield for each object that has records older than its current content, until yield
// returns false. It scans the objects that m selects. The sum of each object is zero unless m requests log sums.
//
// About every maxScan rows it also yields an object without history, with the sum historyMarker. These
// markers fill up a response, which bounds the work per request and tells the requester where to
// continue.
func Histories(b *store.Backend, m *wire.Objects, yield func(*wire.ObjectSum) bool) error {
	rows, goOn, startAfter := 0, true, m.After
	visit := func(id foci.ID, hasHistory bool, sum record.Sum) bool {
		if id == startAfter {
			return true
		}
		rows++
		if hasHistory {
			goOn = yield(&wire.ObjectSum{ID: id, Sum: sum})
		} else if rows%maxScan == 0 {
			goOn = yield(&wire.ObjectSum{ID: id, Sum: historyMarker})
		}
		return goOn
	}
	for _, a := range m.TokenRanges {
		from, to := a.IDs()
		if bytes.Compare(to[:], startAfter[:]) <= 0 {
			continue
		}
		if bytes.Compare(from[:], startAfter[:]) < 0 {
			from = startAfter
		}
		var err error
		if m.LogSums {
			err = b.LogSums(m.Set, from, to, func(id foci.ID, sum record.Sum) bool { return visit(id, sum != record.Sum{}, sum) })
		} else {
			err = b.Histories(m.Set, from, to, func(id foci.ID, hasHistory bool) bool { return visit(id, hasHistory, record.Sum{}) })
		}
		if err != nil || !goOn {
			return err
		}
	}
	return nil
}

// pullHistory pulls the source's earlier versions of objects. These include versions that not every group
// may have, and the records that delete (void) versions.
func (p *puller) pullHistory(ctx context.Context) error {
	q := wire.Objects{Target: p.target(), Compared: p.compared(), Cells: []uint32{0}, History: true, LogSums: true, Set: p.set}
	for {
		page, _, err := ask[wire.ObjectsReply](ctx, p, &q)
		if err != nil {
			return err
		}
		ids, err := p.differingLogs(page.Objects)
		if err != nil {
			return err
		}
		if n := len(page.Objects); page.More && (n == 0 || bytes.Compare(page.Objects[n-1].ID[:], q.After[:]) <= 0) {
			return foci.Errorf(foci.Protocol, "the object listing does not advance to the next page")
		} else if page.More {
			q.After = page.Objects[n-1].ID
		}
		for len(ids) > 0 {
			n, err := p.outlines(ctx, ids[:min(len(ids), idsPerPull)])
			if err != nil {
				return err
			}
			ids = ids[n:]
		}
		if !page.More {
			return nil
		}
	}
}

// differingLogs returns the objects of a page from [Histories] whose logs may differ from the local logs. An outline costs
// a seek on each side, whereas the sums come from the indexes.
func (p *puller) differingLogs(objects []wire.ObjectSum) (ids []foci.ID, err error) {
	for _, o := range objects {
		if o.Sum == historyMarker {
			continue
		}
		ours, err := p.to.LogSum(o.ID)
		if err != nil {
			return nil, err
		}
		if ours != o.Sum {
			ids = append(ids, o.ID)
		}
	}
	return ids, nil
}

// outlines compares the logs of the first objects in ids, and pulls the objects for which the source
// has more records. It returns how many IDs it has processed.
func (p *puller) outlines(ctx context.Context, ids []foci.ID) (int, error) {
	logs, err := p.outlinesOf(ctx, ids, foci.Version{})
	if p.skips(ids[0], err) {
		return 1, nil
	}
	if err != nil {
		return 0, err
	}
	var more []foci.ID
	for i := range logs {
		lacks, err := p.lacks(ids[i], &logs[i])
		if err != nil {
			return 0, err
		}
		if lacks {
			more = append(more, ids[i])
		}
	}
	return len(logs), p.pull(ctx, more)
}

// outlinesOf returns the source's logs of the first objects in ids, without payloads. The first log starts at the
// version in the "from" argument.
func (p *puller) outlinesOf(ctx context.Context, ids []foci.ID, from foci.Version) ([]wire.FetchReply, error) {
	q := wire.Pull{Target: p.target(), IDs: ids, From: from, Part: wire.PullOutline, For: p.group, LossMarkers: p.rescuer != nil}
	reply, _, err := ask[wire.Pulled](ctx, p, &q)
	if err != nil {
		return nil, err
	}
	if len(reply.Logs) == 0 || len(reply.Logs) > len(ids) {
		return nil, foci.Errorf(foci.Protocol, "the response has %d logs for %d objects", len(reply.Logs), len(ids))
	}
	return reply.Logs, nil
}

// localOutline reads a log of the local backend without payloads, even if the log has a damaged record.
func (p *puller) localOutline(f *wire.Fetch) (wire.FetchReply, error) {
	local := logSource{b: p.to, lossMarkers: true}
	return local.readOutline(f)
}

// lacks reports whether the source has a record that is missing locally. It ignores records that compaction may drop.
// The exceptions are records that void versions, that belong to a versioned object, or that carry the fencing tokens.
func (p *puller) lacks(id foci.ID, theirs *wire.FetchReply) (bool, error) {
	if theirs.More || len(theirs.Entries) == 0 {
		return theirs.More, nil
	}
	ours, err := p.localOutline(&wire.Fetch{ID: id, Limit: wire.MaxFetchEntries})
	if err != nil {
		return false, err
	}
	have := make(map[foci.Version]bool, len(ours.Entries))
	for i := range ours.Entries {
		have[ours.Entries[i].Version] = true
	}
	var tokens compaction.Fenced
	for i := range theirs.Entries {
		tokens.Add(&theirs.Entries[i].Entry)
	}
	for i := range theirs.Entries {
		if e := &theirs.Entries[i]; !have[e.Version] && (e.Op.IsReplicatedHistory() || e.Version == tokens.At || !e.Version.Less(theirs.Since)) {
			return true, nil
		}
	}
	return false, nil
}
