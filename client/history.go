package client

import (
	"context"
	"iter"
	"slices"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/core/object"
	"github.com/foci-store/foci/internal/core/quorum"
	"github.com/foci-store/foci/internal/protocol/record"
	"github.com/foci-store/foci/internal/protocol/wire"
)

// Op is the type of a transaction in an object's history.
type Op uint8

// The operations. Every operation except OpAppend and OpVoid replaces all earlier transactions.
//
// [Session.Void] writes one of three operations. OpVoid deletes an older version. OpRestore deletes
// the current version and stores the previous content again. OpRetract deletes the current version
// and leaves no content.
//
// OpSwap is a conditional put. A conditional put also writes OpSwap when it stores the existing content again,
// unchanged, to commit that content on a quorum. OpClear is an OpSwap without content.
const (
	OpPut     = Op(record.OpPut)
	OpAppend  = Op(record.OpAppend)
	OpRemove  = Op(record.OpRemove)
	OpVoid    = Op(record.OpVoid)
	OpRestore = Op(record.OpRestore)
	OpRetract = Op(record.OpRetract)
	OpSwap    = Op(record.OpSwap)
	OpClear   = Op(record.OpClear)

	// OpFencedSwap and OpFencedClear replace OpSwap and OpClear for an object that has seen a [Fence].
	OpFencedSwap  = Op(record.OpFencedSwap)
	OpFencedClear = Op(record.OpFencedClear)
	OpStrictSwap  = Op(record.OpStrictSwap)
	OpStrictClear = Op(record.OpStrictClear)
)

// String returns the operation's name as shown in output.
func (o Op) String() string { return record.Op(o).String() }

// MarshalText encodes the operation as its name.
func (o Op) MarshalText() ([]byte, error) { return []byte(o.String()), nil }

// HistoryEntry is one transaction of an object.
type HistoryEntry struct {
	Version foci.Version  `json:"version"`
	Op      Op            `json:"op"`
	Size    int64         `json:"size"`            // bytes of content
	Voids   *foci.Version `json:"voids,omitempty"` // Voids holds the version that this transaction deleted, or nil.
	Void    bool          `json:"void,omitempty"`  // Void reports whether a later transaction deleted this one.
	Writer  foci.Writer   `json:"writer,omitzero"` // Writer is set only with SessionOptions.Writers.
}

// History yields the transactions of an object, oldest first, merged from the logs of a quorum of
// groups. It yields nothing for an object that never existed, and omits versions that are past
// their history limit (see [retention] in foci.toml). If History fails, for example with NoQuorum or
// Denied, the last pair that it yields has the error.
//
// For a versioned object, History yields one OpPut for each version and one OpRemove for each delete
// marker. HistoryEntry.Version is then the version ID.
func (s *Session) History(ctx context.Context, n foci.Name) iter.Seq2[HistoryEntry, error] {
	return func(yield func(HistoryEntry, error) bool) {
		if err := n.Validate(); err != nil {
			yield(HistoryEntry{}, err)
			return
		}
		if err := s.history(ctx, n, func(e HistoryEntry) bool { return yield(e, nil) }); err != nil {
			yield(HistoryEntry{}, annotate("history", n, err))
		}
	}
}

// history reads the log twice. The first pass collects the voids, because a void is newer than the
// version it deletes. The second pass yields the entries. A log of one page is fetched once.
func (s *Session) history(ctx context.Context, n foci.Name, yield func(HistoryEntry) bool) error {
	var voids object.Voids
	var horizon foci.Version
	first, err := s.logPage(ctx, n, foci.Version{})
	if err == nil {
		err = s.client.layout.Load().RefuseExport(n.Bucket)
	}
	for page := first; err == nil; page, err = s.logPage(ctx, n, page.Next) {
		if horizon.Less(page.Since) {
			horizon = page.Since
		}
		if slices.ContainsFunc(page.Entries, func(e quorum.MergedEntry) bool { return e.Op.IsVersioned() || e.Op.IsFact() }) {
			c, err := s.current(ctx, n)
			if err != nil {
				return err
			}
			if c.State.BaseOp.IsVersioned() {
				return s.versionHistory(ctx, n, &c, yield)
			}
		}
		for i := range page.Entries {
			if err := voids.Add(&page.Entries[i].Entry, page.Entries[i].Meta); err != nil {
				return err
			}
		}
		if !page.More {
			break
		}
	}
	if err != nil {
		return err
	}
	return s.yieldLog(ctx, n, first, &voids, horizon, yield)
}

// yieldLog is the second pass of [Session.history].
func (s *Session) yieldLog(ctx context.Context, n foci.Name, first quorum.MergedPage, voids *object.Voids, horizon foci.Version, yield func(HistoryEntry) bool) (err error) {
	var base foci.Version
	for page := first; err == nil; page, err = s.logPage(ctx, n, page.Next) {
		writers, err := s.logWriters(ctx, n, page.Entries)
		if err != nil {
			return err
		}
		for i := range page.Entries {
			e := &page.Entries[i]
			if e.Op.IsBase() {
				base = e.Version
			}
			if e.Version.Less(horizon) || e.Op.IsVersioned() || e.Op.IsFact() {
				continue
			}
			h := HistoryEntry{Version: e.Version, Op: Op(e.Op), Size: int64(e.Size), Writer: writers[i]}
			if e.Op.Voids() {
				w, err := record.VoidOf(e.Meta)
				if err != nil {
					return err
				}
				h.Voids = &w.Version
			}
			h.Void = e.Op != record.OpVoid && !voids.By(e.Version, base).IsZero()
			if !yield(h) {
				return nil
			}
		}
		if !page.More {
			return nil
		}
	}
	return err
}

// log yields the entries of an object's log, oldest first, merged from a quorum. It raises *horizon
// to the version below which entries may be missing because of garbage collection.
func (s *Session) log(ctx context.Context, n foci.Name, horizon *foci.Version) iter.Seq2[quorum.MergedEntry, error] {
	return func(yield func(quorum.MergedEntry, error) bool) {
		var pages quorum.Pager
		for more := true; more; {
			page, err := s.mergeLogs(ctx, n, pages.Groups(), pages.Next)
			if horizon.Less(page.Since) {
				*horizon = page.Since
			}
			var entries []quorum.MergedEntry
			if err == nil {
				entries, more, err = pages.Add(&page)
			}
			for i := range entries {
				if !yield(entries[i], nil) {
					return
				}
			}
			if err != nil {
				yield(quorum.MergedEntry{}, err)
				return
			}
		}
	}
}

// logPage returns the page of an object's log that begins at the given version.
func (s *Session) logPage(ctx context.Context, n foci.Name, from foci.Version) (quorum.MergedPage, error) {
	return s.mergeLogs(ctx, n, nil, func(cfg quorum.Config, id foci.ID) *quorum.LogMerge { return quorum.NewLogMerge(cfg, id, from) })
}

// mergeLogs fetches one page of a log from the given groups, or from all groups if the list is nil.
func (s *Session) mergeLogs(ctx context.Context, n foci.Name, groups []foci.Group, machine func(quorum.Config, foci.ID) *quorum.LogMerge) (quorum.MergedPage, error) {
	id := foci.ObjectID(n)
	cfg, err := s.config(ctx, n, id, foci.Quorum)
	if err != nil {
		return quorum.MergedPage{}, err
	}
	m := machine(cfg, id)
	op := s.op(id, wire.ObjectScope(n), n.Bucket, foci.Reg, cfg.Deadline)
	op.Trace, op.Among = traceOf(ctx), groups
	s.run(ctx, m, op)
	page, err := m.Result()
	current := s.client.layout.Load().GroupsOf(n.Bucket)
	if slices.ContainsFunc(groups, func(g foci.Group) bool { return !slices.Contains(current, g) }) { // The caller starts over.
		page, err = quorum.MergedPage{}, foci.Errorf(foci.Gone, "the bucket's groups changed while the object's log was being read")
	}
	return page, orCanceled(ctx, err)
}
