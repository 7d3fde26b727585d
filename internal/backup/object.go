package backup

import (
	"cmp"
	"context"
	"errors"
	"slices"
	"time"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/cluster/peer"
	"github.com/foci-store/foci/internal/core/versioning"
	"github.com/foci-store/foci/internal/protocol/record"
	"github.com/foci-store/foci/internal/protocol/wire"
)

// maxRelistings is how many times an object is listed again after a listed record has disappeared.
const maxRelistings = 8

// outline is a page of an object's log, merged from several owners, without payloads.
type outline struct {
	name    foci.Name
	entries []outlineEntry // in version order
	more    bool
	since   foci.Version // since is the version below which the history has expired on any owner.
}

// outlineEntry is a record and the groups that have it.
type outlineEntry struct {
	record.Entry
	meta   []byte
	groups []foci.Group
}

// object writes an object's records one by one, starting at the given version. It handles objects
// that have many records, and objects whose owners hold different records.
//
// If the object is replaced while it is read, compaction may drop records that have not been
// saved yet, and the backup would hold only part of the old content. In that case the new content
// is saved too.
//
// A versioned object's pass reads to the end of the log, so its last page is a consistent state. The backup must not
// continue after that page. The Keep fact of the page's last version would lie in the part of the log that was already
// saved, so a backup that continued would miss that fact. Without the fact, a restore would lose the version.
func (s *saver) object(ctx context.Context, id foci.ID, from foci.Version) error {
	for {
		p := pass{id: id, from: from}
		if err := s.pass(ctx, &p); err != nil || p.listings == 1 || p.newest.IsZero() {
			return err
		}
		if p.versioned && !s.skipping { // the current version of the last page was saved
			return nil
		}
		var now record.ReplicaState
		err := s.read(ctx, p.String, func() (err error) {
			now, err = s.current(ctx, id, p.name)
			return err
		})
		if err != nil || !p.newest.Less(now.Base) {
			return err
		}
		if from = now.Base; now.BaseOp.IsVersioned() { // the records in between are versions too
			from = p.newest.Next()
		}
	}
}

// pass is the state of one scan through an object's log. The pass ends at the record that was the
// newest when the pass started, because an object may be written faster than it is read. The pass of a
// versioned object ends with the first page that reaches the end of the log.
type pass struct {
	id   foci.ID
	name foci.Name
	// from is the version where the reading continues.
	from   foci.Version
	newest foci.Version
	expiry
	// listings counts the parts of the log that were listed.
	listings int
	// misses counts the consecutive listings after which the next record was not found.
	misses int
	// versioned reports that the object's base was a versioned record when the pass started.
	versioned bool
}

// String names the object in messages.
func (p *pass) String() string { return "object " + p.id.Short() }

// list lists the next part of the log, up to the end of the pass.
func (s *saver) list(ctx context.Context, p *pass) (outline, error) {
	o, err := s.stableOutline(ctx, p.id, p.from)
	if err == nil && p.newest.IsZero() && len(o.entries) > 0 {
		var now record.ReplicaState
		now, err = s.current(ctx, p.id, o.name)
		p.name, p.newest, p.versioned = o.name, now.Newest, now.BaseOp.IsVersioned()
		if err == nil && o.more {
			// A delayed append may have arrived in this part after the part was listed. Later parts
			// may hold records that were written after that append, so list this part again.
			p.listings++
			o, err = s.stableOutline(ctx, p.id, p.from)
		}
	}
	p.listings++
	if !p.versioned {
		o.truncateAfter(p.newest, false)
	} else if n := len(o.entries); n > 0 {
		p.newest = o.entries[n-1].Version
	}
	return o, err
}

// pass writes the records of one pass.
func (s *saver) pass(ctx context.Context, p *pass) error {
	for {
		var o outline
		err := s.read(ctx, p.String, func() (err error) {
			o, err = s.list(ctx, p)
			return err
		})
		if err != nil {
			return err
		}
		if s.omits(o.name) {
			p.newest = foci.Version{}
			return nil
		}
		p.noteExpired(&o)
		next, err := s.records(ctx, p, &o)
		if !next.IsZero() {
			p.from = next
		}
		switch {
		case foci.KindOf(err) == foci.NotFound && err != nil:
			p.misses++
			select { // the object may be in the middle of being removed
			case <-ctx.Done():
			case <-time.After(time.Duration(p.misses) * retryBackoff.First):
			}
		case err != nil:
			return err
		case !o.more:
			return nil
		}
	}
}

// current returns the newest base and the newest version that any of the queried owners of an
// object holds.
func (s *saver) current(ctx context.Context, id foci.ID, n foci.Name) (now record.ReplicaState, err error) {
	states, err := s.replicaStates(ctx, id, n)
	for _, r := range states {
		if now.Base.Less(r.Base) {
			now.Base, now.BaseOp = r.Base, r.BaseOp
		}
		if now.Newest.Less(r.Newest) {
			now.Newest = r.Newest
		}
	}
	return now, err
}

// replicaStates queries enough owners of an object to see every acknowledged write.
func (s *saver) replicaStates(ctx context.Context, id foci.ID, n foci.Name) (states []record.ReplicaState, err error) {
	o := s.owners(id.Prefix())
	for i := range o.all {
		if !slices.Contains(o.layout.GroupsOf(n.Bucket), o.all[i].Group) {
			continue
		}
		m, _, err := ask[wire.QueryReply](ctx, s.reader, &wire.Query{Target: o.target(i), ID: id, Scope: wire.ObjectScope(n), For: wire.ForRead})
		s.observe(o.all[i].Backend, err)
		if err != nil {
			return nil, err
		}
		states = append(states, m.ReplicaState)
	}
	return states, nil
}

// stableOutline reads a consistent page of an object's log. The owners are queried one after another, so the merged
// responses can have a write but lack an earlier write. If the responses differ, stableOutline queries all owners
// again, until nothing new appears below the newest record of the first round. Later records are left out.
func (s *saver) stableOutline(ctx context.Context, id foci.ID, from foci.Version) (outline, error) {
	for previous := (outline{}); ; {
		o := s.owners(id.Prefix())
		logs := make([]*wire.FetchReply, len(o.all))
		for i := range o.all {
			m, err := s.outlines(ctx, o.target(i), from, []foci.ID{id})
			if err == nil && len(m.Logs) != 1 {
				err = foci.Errorf(foci.Protocol, "received %d logs for one object", len(m.Logs))
			}
			s.observe(o.all[i].Backend, err)
			if err != nil {
				return outline{}, err
			}
			logs[i] = &m.Logs[0]
		}
		u := mergeLogs(&o, logs)
		if len(u.entries) > 0 && u.name.Bucket == "" { // Each request continues the owner's search for the name.
			return outline{}, foci.Errorf(foci.Corrupt, "the name of the object is unreadable")
		}
		if n := len(previous.entries); n > 0 {
			u.truncateAfter(previous.entries[n-1].Version, previous.more)
		}
		if u.unanimous(len(logs)) || u.subsetOf(&previous) {
			return u, nil
		}
		previous = u
	}
}

// truncateAfter removes the entries after the given version. The continues argument says whether the log has more
// entries after that version.
func (o *outline) truncateAfter(last foci.Version, continues bool) {
	n := len(o.entries)
	if n == 0 || o.more && o.entries[n-1].Version.Less(last) {
		return
	}
	o.entries = slices.DeleteFunc(o.entries, func(e outlineEntry) bool { return last.Less(e.Version) })
	o.more = continues
}

// unanimous reports whether every owner has every entry.
func (o *outline) unanimous(owners int) bool {
	return !slices.ContainsFunc(o.entries, func(e outlineEntry) bool { return len(e.groups) != owners })
}

// subsetOf reports whether the previous outline contains every entry of o. The previous outline may have more entries,
// because old versions get dropped.
func (o *outline) subsetOf(previous *outline) bool {
	rest := previous.entries
	for i := range o.entries {
		e := &o.entries[i].Entry
		for len(rest) > 0 && rest[0].Version.Less(e.Version) {
			rest = rest[1:]
		}
		if len(rest) == 0 || !rest[0].Same(e) {
			return false
		}
	}
	return true
}

// mergeLogs merges the logs of several owners, up to the end of the shortest page.
func mergeLogs(o *owners, logs []*wire.FetchReply) (u outline) {
	var upTo foci.Version
	for i, l := range logs {
		entries := outlineOf(l)
		if len(entries) == 0 {
			continue
		}
		u.name = cmp.Or(l.Name, u.name)
		if u.since.Less(l.Since) {
			u.since = l.Since
		}
		for k := range entries {
			e := &entries[k].Entry
			at, found := slices.BinarySearchFunc(u.entries, e.Version, func(a outlineEntry, v foci.Version) int { return a.Version.Compare(v) })
			if !found {
				u.entries = slices.Insert(u.entries, at, outlineEntry{Entry: *e, meta: entries[k].Meta})
			}
			u.entries[at].groups = append(u.entries[at].groups, o.all[i].Group)
		}
		if last := entries[len(entries)-1].Version; l.More && (!u.more || last.Less(upTo)) {
			u.more, upTo = true, last
		}
	}
	if u.more {
		u.entries = slices.DeleteFunc(u.entries, func(e outlineEntry) bool { return upTo.Less(e.Version) })
	}
	return u
}

// records writes the records of an outline. next is the version at which to continue, or zero
// if nothing was written. It fails with NotFound if a record or one of its chunks is gone.
func (s *saver) records(ctx context.Context, p *pass, o *outline) (next foci.Version, err error) {
	var got []record.Record // got holds the records that were read ahead.
	for at := range o.entries {
		e := &o.entries[at]
		if s.leavesOut(p, e.Entry) {
			next, got = e.Version.Next(), got[min(1, len(got)):]
			continue
		}
		if len(got) == 0 {
			stored := storedRecord{o.name.Bucket, wire.ObjectScope(o.name), p.id, e.Version}
			err = s.readContent(ctx, &candidate{id: p.id, name: o.name, outlineEntry: *e}, o.name.String, stored, func(attempt int) (err error) {
				got, err = s.readConsecutive(ctx, p.id, o, at, attempt)
				return err
			})
		}
		if err == nil {
			err, got = s.write(ctx, &got[0]), got[1:]
		}
		if err != nil {
			err = s.skipUnreadable(ctx, p, o.name, e, err)
		}
		if err != nil {
			return next, err
		}
		next, p.misses = e.Version.Next(), 0
	}
	return next, nil
}

// skipUnreadable makes the pass skip a record and the appends that follow it. It skips only a lost record, or a
// replaced record whose content was freed. For any other record, it returns the cause argument. Replicas list a freed
// record until compaction drops it.
func (s *saver) skipUnreadable(ctx context.Context, p *pass, n foci.Name, e *outlineEntry, cause error) error {
	isFreed := errors.Is(cause, errFreed) || errors.Is(cause, errDropped)
	isLost := errors.Is(cause, errLost) || foci.KindOf(cause) == foci.NotFound && p.misses >= maxRelistings
	// The empty records of freed chunks are destroyed after some days, so a manifest record may be listed without any trace
	// of its chunks.
	mayBeFreed := !isFreed && e.Manifest && foci.KindOf(cause) == foci.NotFound
	if !isFreed && !isLost && !mayBeFreed {
		return cause
	}
	var now record.ReplicaState
	err := s.read(ctx, p.String, func() (err error) {
		now, err = s.current(ctx, p.id, n)
		if err == nil && mayBeFreed && now.BaseOp.IsVersioned() {
			isFreed, err = s.isUnlisted(ctx, p.id, n, e)
		}
		return err
	})
	switch {
	case err != nil, isFreed && e.Version.Less(now.Base):
	case isLost:
		err = s.skipLost(ctx, p.id, n, e, &now)
	default:
		err = cause
	}
	if err == nil {
		s.skipping = true
		p.listings++ // the record may have been current when it was listed, so look for the new content
	}
	return err
}

// isUnlisted reports whether a record of a versioned object holds none of the object's noncurrent versions.
func (s *saver) isUnlisted(ctx context.Context, id foci.ID, n foci.Name, e *outlineEntry) (bool, error) {
	if !e.Op.HoldsVersion() {
		return true, nil
	}
	h, err := record.VersionHeaderOf(e.meta)
	if err != nil {
		return false, nil // The record counts as lost.
	}
	cfg, err := s.peer.Config(n.Bucket, id, foci.Quorum, s.peer.Now()+requestTimeout)
	if err != nil {
		return false, err
	}
	scan := versioning.NewScan(cfg, n, versioning.Range{Only: h.ID})
	s.run(ctx, scan, peer.Op{ID: id, Scope: wire.ObjectScope(n), Bucket: n.Bucket, Class: foci.Recovery, Deadline: cfg.Deadline})
	page, err := scan.Result()
	v := page.Live()
	return err == nil && (v == nil || v.Entry.Version != e.Version), err
}

// readConsecutive reads consecutive records of an outline, starting at the given index, from one group. It
// returns as many as fit in one response. A repeated attempt reads only one record, and tries all groups of the bucket,
// because the listed groups may have a damaged copy of that record or of a later one.
func (s *saver) readConsecutive(ctx context.Context, id foci.ID, o *outline, at, attempt int) ([]record.Record, error) {
	rest := o.entries[at:]
	groups := rest[0].groups
	if attempt > 0 {
		rest, groups = rest[:1], s.peer.Layout().GroupsOf(o.name.Bucket)
	}
	groups = slices.Concat(groups[attempt%len(groups):], groups[:attempt%len(groups)])
	f := wire.Fetch{ID: id, From: rest[0].Version, To: rest[min(len(rest), 64)-1].Version, Limit: 64, MaxBytes: foci.MaxPayload}
	m, body, err := s.fetch(ctx, o.name.Bucket, wire.ObjectScope(o.name), f, groups)
	if err != nil {
		return nil, err
	}
	var got []record.Record
	for i := range m.Entries {
		e := &m.Entries[i]
		if len(got) == len(rest) || e.Version != rest[len(got)].Version || e.Bytes != e.Length || int(e.Length) > len(body) {
			break
		}
		rec := record.Record{Entry: e.Entry, ID: id, Name: m.Name, Meta: e.Meta, Payload: body[:e.Length:e.Length]}
		body = body[e.Length:]
		if err := rec.Check(); err != nil {
			if i == 0 {
				return nil, foci.Errorf(foci.Corrupt, "%w", err)
			}
			break // the record's metadata did not fit in the response
		}
		got = append(got, rec)
	}
	if len(got) == 0 {
		return nil, foci.Errorf(foci.NotFound, "version %v is gone", rest[0].Version)
	}
	return got, nil
}
