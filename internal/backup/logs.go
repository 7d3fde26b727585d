package backup

import (
	"context"
	"slices"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/protocol/record"
	"github.com/foci-store/foci/internal/protocol/wire"
)

// log holds the records that one owner has of an object.
type log struct {
	id       foci.ID
	records  []record.Record
	since    foci.Version // since is the version below which the history has expired.
	complete bool         // the log is complete, and no other queried owner has more
}

// logs reads the logs of the first few IDs in ids, and returns at least one log. The ids must be ascending. The log of
// a chunk is empty.
func (r *reader) logs(ctx context.Context, ids []foci.ID) ([]log, error) {
	o := r.owners(ids[0].Prefix())
	if n := slices.IndexFunc(ids, func(id foci.ID) bool { return id.Prefix() > o.tokenRange.Last }); n > 0 {
		ids = ids[:n]
	}
	m, body, err := ask[wire.Pulled](ctx, r, &wire.Pull{Target: o.target(0), IDs: ids, Part: wire.PullObjects})
	var all []log
	if err == nil {
		all, err = logsOf(ids, m, body)
	}
	r.observe(o.all[0].Backend, err)
	if kind := foci.KindOf(err); kind == foci.Corrupt || kind == foci.NoQuorum {
		// The owner cannot read or decode the first object. That object is then read record by record, from any group.
		return []log{{id: ids[0]}}, nil
	}
	for i := 1; i < len(o.all) && err == nil; i++ {
		err = r.compare(ctx, o.target(i), all)
		r.observe(o.all[i].Backend, err)
	}
	return all, err
}

// logsOf splits a response into logs and validates their records.
func logsOf(ids []foci.ID, m *wire.Pulled, body []byte) ([]log, error) {
	if len(m.Logs) == 0 || len(m.Logs) > len(ids) {
		return nil, foci.Errorf(foci.Protocol, "the response has %d logs for %d objects", len(m.Logs), len(ids))
	}
	all := make([]log, len(m.Logs))
	for i := range m.Logs {
		l := &m.Logs[i]
		all[i] = log{id: ids[i], since: l.Since, complete: !l.More}
		for k := range l.Entries {
			e := &l.Entries[k]
			if int(e.Length) > len(body) {
				return nil, foci.Errorf(foci.Protocol, "the response is truncated: %d bytes of payload are left, want %d", len(body), e.Length)
			}
			rec := record.Record{Entry: e.Entry, ID: ids[i], Name: l.Name, Meta: e.Meta, Payload: body[:e.Length:e.Length]}
			body = body[e.Length:]
			if e.Op == record.OpChunk { // sent by a node that does not know PullObjects
				continue
			}
			if err := rec.Check(); err != nil {
				return nil, foci.Errorf(foci.Corrupt, "%w", err)
			}
			all[i].records = append(all[i].records, rec)
		}
	}
	return all, nil
}

// compare marks a log as incomplete if another owner has records that the log lacks.
func (r *reader) compare(ctx context.Context, at wire.Target, all []log) error {
	for len(all) > 0 {
		var ids []foci.ID
		for i := range all {
			ids = append(ids, all[i].id)
		}
		m, err := r.outlines(ctx, at, foci.Version{}, ids)
		if err != nil {
			return err
		}
		if len(m.Logs) == 0 || len(m.Logs) > len(all) {
			return foci.Errorf(foci.Protocol, "the response has %d logs for %d objects", len(m.Logs), len(all))
		}
		for i := range m.Logs {
			entries := outlineOf(&m.Logs[i])
			all[i].complete = all[i].complete && !m.Logs[i].More && all[i].has(entries)
		}
		all = all[len(m.Logs):]
	}
	return nil
}

// outlines reads the logs of the first few IDs in ids from one owner, without payloads. If the first object has a
// record whose header is damaged, the owner describes that record from its index.
func (r *reader) outlines(ctx context.Context, at wire.Target, from foci.Version, ids []foci.ID) (*wire.Pulled, error) {
	q := wire.Pull{Target: at, From: from, IDs: ids, Part: wire.PullOutline}
	m, _, err := ask[wire.Pulled](ctx, r, &q)
	if foci.KindOf(err) != foci.Corrupt {
		return m, err
	}
	q.IDs, q.LossMarkers, q.For = ids[:1], true, at.Group // LossMarkers requires For, which has no effect on an outline.
	m, _, err = ask[wire.Pulled](ctx, r, &q)
	return m, err
}

// outlineOf returns the entries of an object's log. The result is empty for a chunk.
func outlineOf(l *wire.FetchReply) []wire.FetchedEntry {
	if len(l.Entries) > 0 && l.Entries[0].Op == record.OpChunk {
		return nil
	}
	return l.Entries
}

// has reports whether l contains all the given entries. It returns false if exactly one of the two lists is empty,
// because the object may have been destroyed between the two responses.
func (l *log) has(other []wire.FetchedEntry) bool {
	if (len(other) == 0) != (len(l.records) == 0) {
		return false
	}
	at := 0
	for i := range other {
		for at < len(l.records) && l.records[at].Version.Less(other[i].Version) {
			at++
		}
		if at == len(l.records) || l.records[at].Version != other[i].Version || l.records[at].Hash != other[i].Hash {
			return false
		}
	}
	return true
}
