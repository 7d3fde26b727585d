package quorum

import (
	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/protocol/wire"
)

// If a replica's log has a record, read repair assumes that the replica has acknowledged the record. During a step of a
// change of groups ([Plan.Merging]), that assumption can be wrong. After the version query, a merge may store a record
// on the replica although the replica has promised to reject the record. The repair therefore queries the replica again
// after each page, before it uses the page.

// mayListForced reports whether a replica's log may list a forced record at or above the given version. A record is
// forced if a merge has stored it although the replica had promised to reject it. Such a record is either part of
// content that is in doubt, or older than the base. The replica's base and promises must be read after the log.
func mayListForced(from, base foci.Version, p *wire.Promises) bool {
	return p.IsUnconfirmed(from) || from.Less(base) && from.Less(p.Promised)
}

// receivePage accepts a page of a responder's log, or keeps the page until the responder has been queried again.
func (r *reconcile) receivePage(o *op, i int, page *wire.FetchReply) error {
	v := &r.responders[i]
	if !o.cfg.Plan.Merging || len(page.Entries) == 0 || v.inherited { // An inherited copy never counts as an acknowledgement.
		return r.takePage(i, page)
	}
	request := o.ask(v.group, &wire.Query{Target: wire.Target{Epoch: o.cfg.Plan.Epoch, Group: v.group}, ID: r.id, For: wire.ForRead})
	r.pending[request] = repairTask{responder: i, unchecked: page}
	return nil
}

// recheckPage accepts a page that was kept, unless the response to the second query casts doubt on the page.
func (r *reconcile) recheckPage(o *op, g foci.Group, e repairTask, a *Answer) error {
	switch m, ok := a.Msg.(*wire.QueryReply); {
	case !ok || m.Epoch != o.cfg.Plan.Epoch:
		return foci.Errorf(foci.Protocol, "group %d: the response has an unexpected type (%T) or is not for layout epoch %d", g, a.Msg, o.cfg.Plan.Epoch)
	case mayListForced(r.base, m.ReplicaState.Base, &m.Promises):
		return foci.Errorf(foci.Gone, "group %d may have merged records during the read: the replica states must be read again", g)
	}
	return r.takePage(e.responder, e.unchecked)
}
