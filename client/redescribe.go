package client

import (
	"context"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/cluster/peer"
	"github.com/foci-store/foci/internal/core/paxos"
	"github.com/foci-store/foci/internal/protocol/record"
)

// Redescribe writes the opened content back to the same key with new metadata. It has the same
// consistency and errors as [Session.Put]. Chunked content without appends is not copied; the new
// version references the same chunks. Unless options has a condition, Redescribe overwrites any put
// made since the object was opened. In a versioned bucket it adds a version; see [Session.SetMeta].
//
// The content keeps its encryption. If the options or the session ask for another encryption,
// Redescribe stores the content again. It also does so for plain content in a bucket that has a default
// encryption.
func (o *Object) Redescribe(ctx context.Context, options PutOptions) (Result, error) {
	if options.Lock != (ObjectLock{}) {
		return Result{}, foci.Errorf(foci.Invalid, "Redescribe cannot set an object lock: use CopyTo or SetRetention")
	}
	return o.rewrite(ctx, options.condition(), &options)
}

// RedescribeIfUnchanged is like [Object.Redescribe], but fails with PreconditionFailed unless the current content is
// still the content that o opened. Unlike [PutOptions.IfVersion], it also works for an object with appends. The
// recorded writer of the content does not change.
func (o *Object) RedescribeIfUnchanged(ctx context.Context, meta []byte) (Result, error) {
	unchanged, err := o.unchanged()
	var writer record.WriterTag
	if err == nil {
		writer, err = o.writer(ctx)
	}
	if err != nil {
		return Result{}, annotate("put", o.info.Name, err)
	}
	return o.rewrite(peer.WithWriter(ctx, writer.Writer()), unchanged, &PutOptions{Meta: Meta(meta)})
}

// rewrite puts the opened content under its own key again.
func (o *Object) rewrite(ctx context.Context, condition paxos.Condition, options *PutOptions) (Result, error) {
	c := change{op: record.OpPut, name: o.info.Name, size: o.info.Size, meta: options.Meta, condition: condition}
	s, err := o.s.forCopy(ctx, o, options, Encryption{})
	var manifests record.ManifestList
	if err == nil {
		manifests, err = o.manifests(ctx)
	}
	// The new manifest record may gain an encryption from the caller or, if the content is plain, from the bucket's default.
	if err == nil && (!o.s.forPut(options).opts.Encryption.IsZero() || s.opts.Encryption.IsZero()) {
		manifests, err = s.shareable(ctx, c.name, manifests)
	}
	if err != nil {
		return Result{}, annotate("put", c.name, err)
	}
	if manifests == nil {
		r := o.Range(0, -1)
		defer r.Close()
		c.content = r
		return s.write(ctx, &c)
	}
	res, err := s.commitManifest(ctx, c.transaction(), manifests, condition, c.meta)
	return res, annotate("put", c.name, err)
}

// manifests returns the list of the content's chunks, or nil unless the content is a single chunked
// record.
func (o *Object) manifests(ctx context.Context) (record.ManifestList, error) {
	if err := o.closed(); err != nil || o.snapshot == nil || o.info.Appends > 0 || o.info.Size == 0 {
		return nil, err
	}
	first := o.snapshot.Base()
	if !first.Manifest {
		return nil, nil
	}
	if o.found.Inline {
		return record.DecodeManifestList(o.found.Payload)
	}
	at := first.Version
	m, body, err := o.s.fetch(ctx, o.info.Name, resolved(o.info.Name, &o.found).Record(at, first.Length), nil)
	if err != nil {
		return nil, err
	}
	if !m.Entries[0].Same(&first.Entry) || len(body) != int(first.Length) {
		return nil, foci.Errorf(foci.Corrupt, "version %v: received %d of %d bytes of its chunk manifest", at, len(body), first.Length)
	}
	return record.DecodeManifestList(body)
}
