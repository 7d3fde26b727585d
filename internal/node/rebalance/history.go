package rebalance

import (
	"bytes"
	"context"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/core/compaction"
	"github.com/foci-store/foci/internal/core/ring"
	"github.com/foci-store/foci/internal/protocol/record"
	"github.com/foci-store/foci/internal/protocol/wire"
	"github.com/foci-store/foci/internal/storage/store"
)

// maxScan bounds the rows that one answer of Histories reads.
const maxScan = 1 << 15

// Histories calls yield for the objects of a set above an id, in some arcs, that have records below
// their current content, until it returns false. The last of many others in a row is among
// them, so that an answer of limited length goes on; it has a sum.
func Histories(b *store.Backend, set uint32, arcs []ring.Arc, after foci.ID, yield func(*wire.ObjectSum) bool) error {
	rows, goOn := 0, true
	for _, a := range arcs {
		from, to := a.IDs()
		if bytes.Compare(to[:], after[:]) <= 0 {
			continue
		}
		if bytes.Compare(from[:], after[:]) < 0 {
			from = after
		}
		err := b.Histories(set, from, to, func(id foci.ID, earlier bool) bool {
			if id == after {
				return true
			}
			switch rows++; {
			case earlier:
				goOn = yield(&wire.ObjectSum{ID: id})
			case rows%maxScan == 0:
				goOn = yield(&wire.ObjectSum{ID: id, Sum: record.Sum{Lo: 1}})
			}
			return goOn
		})
		if err != nil || !goOn {
			return err
		}
	}
	return nil
}

// earlier brings what the other has of earlier versions: those that a quorum alone may have,
// and the records that say which were taken away.
func (p *puller) earlier(ctx context.Context) error {
	q := wire.Objects{Target: p.target(), Compared: p.compared(), Cells: []uint32{0}, History: true, Set: p.set}
	for {
		page, _, err := ask[wire.ObjectsReply](ctx, p, &q)
		if err != nil {
			return err
		}
		var ids []foci.ID
		for i := range page.Objects {
			if o := &page.Objects[i]; o.Sum == (record.Sum{}) {
				ids = append(ids, o.ID)
			}
		}
		if n := len(page.Objects); page.More && (n == 0 || bytes.Compare(page.Objects[n-1].ID[:], q.After[:]) <= 0) {
			return foci.Errorf(foci.Protocol, "a page of objects that does not go on")
		} else if page.More {
			q.After = page.Objects[n-1].ID
		}
		for len(ids) > 0 {
			n, err := p.outlines(ctx, ids[:min(len(ids), idsAPull)])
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

// outlines compares the logs of the first of some objects, brings those of which the other has
// more, and returns how many it has compared.
func (p *puller) outlines(ctx context.Context, ids []foci.ID) (int, error) {
	reply, _, err := ask[wire.Pulled](ctx, p, &wire.Pull{Target: p.target(), IDs: ids, Part: wire.PullOutline})
	if p.skips(err) {
		return 1, nil
	}
	if err != nil {
		return 0, err
	}
	if len(reply.Logs) == 0 || len(reply.Logs) > len(ids) {
		return 0, foci.Errorf(foci.Protocol, "%d logs of %d objects", len(reply.Logs), len(ids))
	}
	var more []foci.ID
	for i := range reply.Logs {
		lacks, err := p.lacks(ids[i], &reply.Logs[i])
		if err != nil {
			return 0, err
		}
		if lacks {
			more = append(more, ids[i])
		}
	}
	return len(reply.Logs), p.pull(ctx, more)
}

// lacks reports whether the other has a record that is not here. Those that compaction may
// drop do not count, unless they take versions away, or have the fencing tokens.
func (p *puller) lacks(id foci.ID, theirs *wire.FetchReply) (bool, error) {
	if theirs.More || len(theirs.Entries) == 0 {
		return theirs.More, nil
	}
	ours, _, err := p.to.Fetch(&wire.Fetch{ID: id, Limit: wire.MaxFetchEntries}, nil)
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
		if e := &theirs.Entries[i]; !have[e.Version] && (e.Op.Voids() || e.Version == tokens.At || !e.Version.Less(theirs.Since)) {
			return true, nil
		}
	}
	return false, nil
}
