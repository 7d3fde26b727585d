package client

import (
	"context"

	"golang.org/x/sync/errgroup"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/core/quorum"
	"github.com/foci-store/foci/internal/core/versioning"
	"github.com/foci-store/foci/internal/protocol/record"
	"github.com/foci-store/foci/internal/protocol/rights"
)

// Every put, append and remove ends its metadata with a [record.WriterTag]. A write that only stores existing content
// again, with other metadata or as a version, keeps the content's tag.

// addWriter adds the writer to a new record, which may be sealed. The records of the cluster and of file systems get
// no writer, because nothing shows their history.
func (s *Session) addWriter(ctx context.Context, rec *record.Record) {
	if rec.Op != record.OpPut && rec.Op != record.OpAppend && rec.Op != record.OpRemove {
		return
	}
	var tag record.WriterTag
	if s.fileSystemAccess() == 0 && !rights.IsReserved(rec.Name.Bucket) {
		tag = s.client.peer.Writer(ctx)
	}
	rec.Meta = tag.After(rec.Meta)
}

// reportsWriters reports whether the session fills in the Writer fields of its results.
func (s *Session) reportsWriters() bool { return s.opts.Writers && s.client.peer.IsAdmin() }

// reportedWriter decodes a tag if the session reports writers.
func (s *Session) reportedWriter(t record.WriterTag) foci.Writer {
	if !s.reportsWriters() {
		return foci.Writer{}
	}
	return t.Writer()
}

// describeVersion is like [objectVersionOf], and also reports the writer.
func (s *Session) describeVersion(key string, v *versioning.Version, latest bool) ObjectVersion {
	described := objectVersionOf(key, v, latest)
	described.Writer = s.reportedWriter(v.Writer)
	return described
}

// fetchWriter returns the tag of one record of an object's log, and asks the given groups first. The tag is
// empty if the record has been destroyed or damaged.
func (s *Session) fetchWriter(ctx context.Context, n foci.Name, v foci.Version, holders []foci.Group) (record.WriterTag, error) {
	page, _, err := s.fetch(ctx, n, resolved(n, &quorum.Found{Holders: holders}).Record(v, 0), nil)
	if err == nil {
		return record.WriterOf(page.Entries[0].Op, page.Entries[0].Meta), nil
	}
	if kind := foci.KindOf(err); kind == foci.Gone || kind == foci.Corrupt {
		return nil, nil
	}
	return nil, err
}

// findAppender applies to unversioned content with appends. If the session reports writers, it sets the content's
// writer to the writer of the last append.
func (s *Session) findAppender(ctx context.Context, n foci.Name, c *versioning.Current) (err error) {
	if c.State.HasAppends() && s.reportsWriters() {
		c.Writer, err = s.fetchWriter(ctx, n, c.State.Newest, nil)
	}
	return err
}

// logWriters returns the writer of each entry in a page of an unversioned log. A page lacks the metadata, so each
// entry needs a request.
func (s *Session) logWriters(ctx context.Context, n foci.Name, entries []quorum.MergedEntry) ([]foci.Writer, error) {
	writers := make([]foci.Writer, len(entries))
	if !s.reportsWriters() {
		return writers, nil
	}
	eg, ctx := errgroup.WithContext(ctx)
	eg.SetLimit(keyWindow)
	for i := range entries {
		if e := &entries[i]; !e.Op.IsAnnotation() {
			eg.Go(func() error {
				tag, err := s.fetchWriter(ctx, n, e.Version, e.Holders)
				writers[i] = tag.Writer()
				return err
			})
		}
	}
	return writers, eg.Wait()
}

// writer returns the tag of the last change to the opened content.
func (o *Object) writer(ctx context.Context) (record.WriterTag, error) {
	switch {
	case o.info.Appends > 0:
		return o.s.fetchWriter(ctx, o.info.Name, o.found.ReplicaState.Newest, o.found.Holders)
	case o.snapshot != nil && o.snapshot.Base() != nil:
		return record.WriterOf(o.snapshot.Base().Op, o.snapshot.Base().Meta), nil
	}
	return record.WriterOf(o.found.Entry.Op, o.found.Meta), nil
}
