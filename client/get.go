package client

import (
	"cmp"
	"context"
	"errors"
	"io"
	"time"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/cluster/peer"
	"github.com/foci-store/foci/internal/core/object"
	"github.com/foci-store/foci/internal/core/paging"
	"github.com/foci-store/foci/internal/core/path"
	"github.com/foci-store/foci/internal/core/quorum"
	"github.com/foci-store/foci/internal/protocol/record"
	"github.com/foci-store/foci/internal/protocol/wire"
)

// Info describes an object.
type Info struct {
	Name    foci.Name
	Version foci.Version // Version is the content's newest transaction. For content with appends, it may be the version of a later [Session.Void].
	Base    foci.Version // Base is the put that the appends follow, or zero if there is none.
	Size    int64        // bytes
	Appends int          // Appends is the number of appends since Base.
	Meta    []byte       // metadata of the put
	// VersionID identifies the version. It is NullVersion for unversioned content.
	VersionID VersionID
	// Written is when the content last changed. Unlike Version, it stays the same when a version gets new metadata or
	// becomes current again. For unversioned content without appends, Written equals Version. If unversioned content
	// has appends, Written and Version have the same time but may have different nonces, because a delayed write also
	// changes the nonce of Written.
	Written foci.Version
	// Encryption says how the put's record is encrypted at rest. Without a put, it describes the first append's record.
	// [Session.StoredEncryption] says whether the content is encrypted too.
	Encryption Encryption

	// isEncryptedInline reports that the record holds its own content, and that every replica has encrypted the record.
	isEncryptedInline bool
}

// GetOptions select a version and a byte range. The zero value selects all of the newest content.
type GetOptions struct {
	Version foci.Version // Version selects the content as of this version. Zero selects the newest content.
	Offset  int64        // Offset is the position of the first byte to read.
	Length  int64        // Length is the number of bytes to read. Zero or less reads to the end.
	// VersionID selects a version by its ID. At selects the content that was current at a past time.
	// Set at most one of Version, VersionID and At. For a versioned object, Version is a version ID.
	VersionID VersionID
	At        time.Time
}

func (o *GetOptions) selection() selection { return selection{o.Version, o.VersionID, o.At} }

// Reader reads an object's content sequentially. It must be closed, and is not safe
// for concurrent use.
type Reader struct {
	Info
	content
	inline peer.Bodies // inline owns the buffers of content that arrived with the version responses.
}

var (
	_ io.ReadCloser = (*Reader)(nil)
	_ io.WriterTo   = (*Reader)(nil)
)

// Get returns a Reader for an object's content. At the default level, Get is linearizable with puts
// and removes of the same key, so it sees every write that was acknowledged before the call. The
// Reader returns a single version, regardless of concurrent writes. When ctx ends, reading stops
// too. To read at several offsets, use [Session.Open].
//
// Get fails with:
//   - NotFound if the object, or the requested version, does not exist. For a delete marker, the
//     cause is a [DeleteMarker].
//   - Gone if the requested version has been garbage-collected, or the cluster no longer has the content as of o.At.
//   - NoQuorum if too few groups respond.
//   - Busy if appends arrive faster than Get can resolve them.
//   - Invalid if the name is invalid or the offset is outside the object.
//   - Denied if the client may not read the bucket, or with the cause [ErrCustomerKey] if the object
//     is encrypted with a customer's key.
func (s *Session) Get(ctx context.Context, n foci.Name, o GetOptions) (*Reader, error) {
	if err := o.check(n); err != nil {
		return nil, err
	}
	r := new(Reader)
	err := s.get(ctx, r, n, o, nil)
	s.client.watch().Saw(n, r.Version, err)
	if err != nil {
		return nil, annotate("get", n, err)
	}
	return r, nil
}

func (o *GetOptions) check(n foci.Name) error {
	if o.Offset < 0 {
		return foci.Errorf(foci.Invalid, "offset %d: want 0 or more", o.Offset)
	}
	sel := o.selection()
	return cmp.Or(n.Validate(), sel.check())
}

// finder chooses how much content a Get requests along with its version query.
func (o *GetOptions) finder() finder {
	if !o.Version.IsZero() || !o.At.IsZero() || o.Offset > 0 || o.Length > 0 && o.Length < wire.MaxInline {
		return readSmall
	}
	return readMaxInline
}

// get prepares r to read an object. If the found argument is nil, get runs the version query first. Otherwise found is
// the result of the caller's query, and the caller must hold a reference on r.inline, which keeps the content of that
// result valid.
func (s *Session) get(ctx context.Context, r *Reader, n foci.Name, o GetOptions, found *quorum.Found) error {
	return s.pin(ctx, n, o.selection(), found, o.finder(), &r.inline, func(found quorum.Found) (err error) {
		r.Info = infoOf(n, &found)
		if o.Offset > r.Size {
			return foci.Errorf(foci.Invalid, "offset %d is beyond the end of the object's %d bytes", o.Offset, r.Size)
		}
		length := r.Size - o.Offset
		if o.Length > 0 {
			length = min(length, o.Length)
		}
		r.content = content{s: s, name: n, found: found}
		if err = r.begin(ctx, &r.Info, &r.inline, o.Offset, length); err != nil {
			_ = r.Close() // never fails
		}
		r.versionID = r.VersionID
		return err
	})
}

// pin resolves an object and calls the begin callback to start reading it. It repeats both steps if the callback fails
// with Gone, because the version was destroyed meanwhile, or with [paging.ErrChanged]. If the resolved argument is not
// nil, the first attempt uses it instead of running a version query. Each call of begin receives one reference on the
// inline argument, which holds the content that came with the query. The callback must release that reference.
func (s *Session) pin(ctx context.Context, n foci.Name, sel selection, resolved *quorum.Found, newQuery finder, inline *peer.Bodies, begin func(quorum.Found) error) error {
	const tries = 16
	for try := 1; ; try++ {
		var found quorum.Found
		var err error
		if resolved != nil && try == 1 {
			found = *resolved
		} else {
			inline.Hold()
			if found, err = s.resolveWritten(ctx, n, sel, newQuery, inline); err != nil {
				inline.Release()
				return err
			}
		}
		if !sel.isCurrent() {
			// Start each attempt at a different group, because a group may lack some records of an old version.
			found.Holders = paging.Rotate(found.Holders, try-1)
		}
		err = begin(found)
		changed := errors.Is(err, paging.ErrChanged)
		switch {
		case err == nil, !changed && foci.KindOf(err) != foci.Gone:
			return err
		case try < tries:
		case !changed:
			return err
		case !sel.isCurrent():
			return foci.Errorf(foci.NoQuorum, "no group that responded has all of version %v", found.ReplicaState.Newest)
		default:
			return &foci.Error{Kind: foci.Busy, Msg: "appends arrive faster than the object can be read", Fix: "try again", RetryAfter: 50 * time.Millisecond}
		}
	}
}

// Stat describes an object without reading its content. It has the same consistency and errors as
// [Session.Get].
func (s *Session) Stat(ctx context.Context, n foci.Name) (Info, error) {
	if err := n.Validate(); err != nil {
		return Info{}, err
	}
	info, err := s.stat(ctx, n, selection{})
	s.client.watch().Saw(n, info.Version, err)
	return info, annotate("stat", n, err)
}

func (s *Session) stat(ctx context.Context, n foci.Name, sel selection) (Info, error) {
	var info Info
	err := s.pin(ctx, n, sel, nil, quorum.NewStat, nil, func(found quorum.Found) error {
		info = infoOf(n, &found)
		if found.Inline || found.Stat || found.ReplicaState.Base.IsZero() {
			return cmp.Or(info.describe(&found.Entry, found.Meta), s.describeAppends(ctx, &info, &found))
		}
		page, _, err := s.fetch(ctx, n, resolved(n, &found).Record(found.ReplicaState.Base, 0), nil)
		if err == nil {
			err = cmp.Or(info.describe(&page.Entries[0].Entry, page.Entries[0].Meta), s.describeAppends(ctx, &info, &found))
		}
		return err
	})
	if err != nil {
		return Info{}, err
	}
	return info, nil
}

func infoOf(n foci.Name, f *quorum.Found) Info {
	i := Info{Name: n, Version: newest(&f.ReplicaState), Base: f.ReplicaState.Base, Size: int64(f.ReplicaState.Size), Appends: appends(&f.ReplicaState)}
	i.VersionID, i.Written = NullVersion, f.ReplicaState.Written()
	if f.ReplicaState.BaseOp.IsTombstone() {
		i.Base = foci.Version{}
	}
	return i
}

// appends returns the number of appends since the base.
func appends(v *record.ReplicaState) int {
	if v.Base.IsZero() {
		return int(v.Count)
	}
	return int(v.Count) - 1
}

// newest returns the newest transaction of an object's content. For content with appends, this may be
// a later transaction of [Session.Void] that left the content unchanged.
func newest(v *record.ReplicaState) foci.Version {
	if v.Count == 1 && !v.Base.IsZero() {
		return v.Base
	}
	return v.Newest
}

// resolve finds the state of the selected version of an object. The inline argument holds any
// content that arrives with the version responses.
func (s *Session) resolve(ctx context.Context, n foci.Name, sel *selection, newQuery finder, inline *peer.Bodies) (quorum.Found, error) {
	const tries = 16
	for try, version := 1, sel.version; ; try++ {
		found, err := s.find(ctx, n, newQuery, inline)
		switch state := &found.ReplicaState; {
		case err != nil && foci.KindOf(err) != foci.NotFound:
			return found, err
		case !sel.at.IsZero() && s.isMigrating(n.Bucket):
			return found, errMigrating
		case state.BaseOp != record.OpMarker && (sel.isCurrent() || !version.IsZero() && version == state.Newest):
			return found, err
		case state.BaseOp.IsVersioned():
			return s.resolveVersion(ctx, n, sel, &found)
		case !sel.at.IsZero():
			return s.retainedAt(ctx, n, found, nanos(sel.at))
		case sel.id == NullVersion || string(sel.id) == newest(state).String():
			return found, err
		case sel.id != "":
			return found, errNoVersion
		}
		var horizon foci.Version
		past, err := s.asOf(ctx, n, found, version, &horizon)
		if err == nil || foci.KindOf(err) != foci.Gone || try == tries || version.Less(horizon) {
			return past, err
		}
	}
}

// find runs a version query for an object. The inline argument, if not nil, holds any content that
// arrives with the responses.
func (s *Session) find(ctx context.Context, n foci.Name, newQuery finder, inline *peer.Bodies) (quorum.Found, error) {
	if s.mayAskWitness(n) {
		return s.findWithWitness(ctx, n, newQuery)
	}
	return s.query(ctx, n, newQuery, inline)
}

// query is like [Session.find], but asks only the object's own replicas.
func (s *Session) query(ctx context.Context, n foci.Name, newQuery finder, inline *peer.Bodies) (quorum.Found, error) {
	m, op, err := s.versionQuery(ctx, n, newQuery)
	if err != nil {
		return quorum.Found{}, err
	}
	op.Bodies = inline
	s.run(ctx, m, op)
	return s.queryResult(ctx, n, m)
}

// finder creates the state machine of a version query.
type finder func(quorum.Config, foci.ID) *quorum.Read

// readMaxInline asks for as much inline content as a version response can carry. readSmall asks for so
// little content that the cost is low even if the caller needs only a part. readNoContent asks for the
// minimum.
func readMaxInline(cfg quorum.Config, id foci.ID) *quorum.Read {
	return quorum.NewRead(cfg, id, wire.MaxInline)
}

func readSmall(cfg quorum.Config, id foci.ID) *quorum.Read { return quorum.NewRead(cfg, id, 64<<10) }

func readNoContent(cfg quorum.Config, id foci.ID) *quorum.Read { return quorum.NewRead(cfg, id, 1) }

// versionQuery builds the version query for an object.
func (s *Session) versionQuery(ctx context.Context, n foci.Name, newQuery finder) (*quorum.Read, peer.Op, error) {
	id := foci.ObjectID(n)
	if ctx.Err() != nil {
		return nil, peer.Op{}, canceled(context.Cause(ctx))
	}
	op := s.op(id, wire.Scope{}, n.Bucket, foci.Reg, s.deadline(ctx))
	op.Object, op.Trace = n, traceOf(ctx)
	cfg, err := s.client.peer.ReadConfig(&op, s.opts.Read, path.ForQuery, 0)
	if err != nil {
		return nil, peer.Op{}, err
	}
	s.applyOptions(&cfg)
	return newQuery(cfg, id), op, nil
}

// queryResult returns the result of a version query. The result is also valid if the error is NotFound.
func (s *Session) queryResult(ctx context.Context, n foci.Name, m *quorum.Read) (quorum.Found, error) {
	found, err := m.Result()
	if err = orCanceled(ctx, err); err != nil {
		return quorum.Found{}, err
	}
	if err := s.client.layout.Load().RefuseExport(n.Bucket); err != nil { // If the layout was outdated, the query has refreshed it.
		return quorum.Found{}, err
	}
	if !found.ReplicaState.Exists() {
		return found, errNoObject
	}
	return found, nil
}

// asOf returns the state of an object right after the transaction with the given version. It reads
// the log from a quorum, because any one group may lack that transaction or a void that deleted it.
// asOf raises *horizon to the version below which the log may have been garbage-collected.
func (s *Session) asOf(ctx context.Context, n foci.Name, current quorum.Found, version foci.Version, horizon *foci.Version) (quorum.Found, error) {
	past := quorum.Found{Holders: current.Holders, Past: true}
	resolved := &current.ReplicaState
	if s.opts.Read == foci.One {
		resolved = nil // A version that was read from one group need not exist on a quorum.
	}
	log := object.NewAsOf(version, resolved)
	for e, err := range s.log(ctx, n, horizon) {
		if err != nil {
			return past, err
		}
		if err := log.Add(&e.Entry, e.Meta); err != nil {
			return past, err
		}
	}
	if version.Less(*horizon) && !log.Void() {
		return past, quorum.Reclaimed(version)
	}
	var err error
	if past.ReplicaState, err = log.Result(); err != nil {
		return past, err
	}
	// Read repair does not restore old versions, so any group may be the only one that has this
	// version.
	past.Holders = s.client.layout.Load().GroupsOf(n.Bucket)
	return past, nil
}
