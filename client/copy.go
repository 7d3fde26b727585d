package client

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"slices"
	"time"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/cluster/peer"
	"github.com/foci-store/foci/internal/core/paging"
	"github.com/foci-store/foci/internal/protocol/record"
	"github.com/foci-store/foci/internal/protocol/reserved"
)

// CopyOptions are the options of a copy. The zero value copies the current version with its metadata.
type CopyOptions struct {
	VersionID VersionID // VersionID selects a version of the source.
	At        time.Time // At selects the source as it was at this time; see [GetOptions].
	// PutOptions apply to the destination. If Meta is nil, the copy has the source's metadata.
	PutOptions
}

// Copy replaces the content of one object with that of another. It fails as [Session.Get] does for
// the source, and as [Session.Put] does for the destination. See [Object.CopyTo].
func (s *Session) Copy(ctx context.Context, to, from foci.Name, o CopyOptions) (Result, error) {
	source, err := s.Open(ctx, from, OpenOptions{VersionID: o.VersionID, At: o.At})
	if err != nil {
		return Result{}, err
	}
	defer source.Close()
	return source.CopyTo(ctx, to, o.PutOptions)
}

// CopyTo writes the opened content to another key. If options.Meta is nil, the copy has the source's
// metadata.
//
// Within one bucket, a copy of chunked content shares the source's chunks, and Result.Shared is set.
// Otherwise the content passes through this process. In both cases, later changes to either object
// do not affect the other. If the source is deleted during the call, CopyTo either makes a complete
// copy or fails with NotFound.
//
// The copy uses the first encryption setting that it finds, in this order: the options, the session, the target
// bucket's default, and the source. The copy shares only chunks that have that encryption. A copy of SSE-C content
// keeps the customer's key, and CopyTo fails with Invalid if it would have to add or remove such a key.
func (o *Object) CopyTo(ctx context.Context, to foci.Name, options PutOptions) (Result, error) {
	c := change{op: record.OpPut, name: to, size: o.info.Size, condition: options.condition()}
	if err := c.check(); err != nil {
		return Result{}, err
	}
	s, err := o.s.withLock(&options.Lock)
	if err != nil {
		return Result{}, annotate("copy to", to, err)
	}
	if options.Meta == nil {
		options.Meta = Meta(reserved.CopiedMeta(o.info.Meta))
	}
	meta, err := metadata(options.Meta)
	if err == nil {
		s, err = s.forCopy(ctx, o, &options, s.bucketEncryption(to.Bucket))
	}
	var manifests record.ManifestList
	if err == nil && to.Bucket == o.info.Name.Bucket {
		manifests, err = o.manifests(ctx)
	}
	if err == nil {
		manifests, err = s.shareable(ctx, to, manifests)
	}
	if err != nil {
		return Result{}, annotate("copy to", to, o.orDeleted(err))
	}
	c.meta = Meta(meta)
	if manifests != nil {
		res, err := s.sharing().commitManifest(ctx, c.transaction(), manifests, c.condition, c.meta)
		if res.Shared = err == nil; !sharingRefused(err) {
			return res, annotate("copy to", to, err)
		}
	}
	r := o.Range(0, -1)
	defer r.Close()
	c.content = r
	res, err := s.write(ctx, &c)
	return res, o.orDeleted(err)
}

// orDeleted converts the error of a copy to NotFound if the source's content no longer exists.
func (o *Object) orDeleted(err error) error {
	if err == nil || foci.KindOf(err) == foci.OutcomeUnknown || !errors.Is(err, foci.Gone) {
		return err
	}
	return foci.Errorf(foci.NotFound, "the source %v was deleted during the copy: %w", o.info.Name, err)
}

// sharing returns a view of the session that may write manifest records which list the chunks of other keys.
func (s *Session) sharing() *Session {
	next := *s
	next.shared = true
	return &next
}

// sharingRefused reports whether the replicas definitely rejected a manifest record with shared chunks, for a reason
// that copying the content may avoid. Such a reason is that too many keys share the chunks, or that the chunks are
// being freed.
func sharingRefused(err error) bool {
	if kind := foci.KindOf(err); err == nil || kind == foci.OutcomeUnknown || kind == foci.PreconditionFailed || errors.Is(err, foci.ErrQuotaExceeded) {
		return false
	}
	return errors.Is(err, foci.TooLarge) || errors.Is(err, foci.Conflict) || errors.Is(err, foci.Invalid) || errors.Is(err, foci.Gone)
}

// maxSharedParts limits how many parts of the source one [Part] shares, which also limits the length of the Part's text
// encoding.
const maxSharedParts = 64

// CopyPart stores length bytes of an open object, starting at off, as the part with the given
// number. A negative length selects the rest of the object. CopyPart fails as [Upload.Part] does, and
// with Invalid if the range is outside the object.
//
// A node client, such as the S3 gateway, copies nothing if the source is in the same bucket and the range consists of
// at most 64 complete parts of the source. The new part then shares their chunks, and keeps them even if the source is
// deleted before Complete.
//
// If neither the session nor the bucket specifies encryption, the part keeps its source's encryption.
func (u *Upload) CopyPart(ctx context.Context, number int, from *Object, off, length int64) (Part, error) {
	if length < 0 {
		length = from.info.Size - off
	}
	if off < 0 || off > from.info.Size || length > from.info.Size-off {
		return Part{}, foci.Errorf(foci.Invalid, "the range of %d bytes at offset %d is outside the source's %d bytes", length, off, from.info.Size)
	}
	s, err := u.s.forCopy(ctx, from, new(PutOptions), u.s.bucketEncryption(u.name.Bucket))
	if err = cmp.Or(checkCopy(from.info.Encryption, u.s.opts.Encryption), err); err != nil {
		return Part{}, annotate(fmt.Sprintf("copy part %d of", number), u.name, from.orDeleted(err))
	}
	if s.opts.Encryption != u.s.effectiveEncryption(u.name.Bucket) {
		u.inherits.Store(true)
	}
	var manifests record.ManifestList
	if from.info.Name.Bucket == u.name.Bucket && number >= 1 && number <= foci.MaxParts {
		all, err := from.manifests(ctx)
		if err == nil {
			manifests, err = s.shareable(ctx, u.name, completeParts(all, uint64(off), uint64(length)))
		}
		if err != nil {
			return Part{}, annotate(fmt.Sprintf("copy part %d of", number), u.name, from.orDeleted(err))
		}
	}
	if len(manifests) == 0 || len(manifests) > maxSharedParts || u.hold(ctx, manifests) != nil {
		r := from.Range(off, length)
		defer r.Close()
		p, err := u.part(ctx, s, number, r, length)
		return p, from.orDeleted(err)
	}
	if err := u.begin(); err != nil {
		return Part{}, err
	}
	p := Part{Number: number, Size: length, object: foci.ObjectID(u.name), shared: string(manifests.Append(nil))}
	if late := u.partFinished(p, nil); late {
		return Part{}, errComplete
	}
	return p, nil
}

// completeParts returns the parts that make up exactly the given range, or nil.
func completeParts(manifests record.ManifestList, off, length uint64) record.ManifestList {
	for ; len(manifests) > 0 && off >= manifests[0].Size; manifests = manifests[1:] {
		off -= manifests[0].Size
	}
	n := 0
	for ; n < len(manifests) && length >= manifests[n].Size; n++ {
		length -= manifests[n].Size
	}
	if off > 0 || length > 0 {
		return nil
	}
	return manifests[:n]
}

// manifests returns the chunks of a part.
func (p *Part) manifests() record.ManifestList {
	if p.shared != "" {
		manifests, _ := record.DecodeManifestList([]byte(p.shared)) // nil if malformed, which validate rejects
		return manifests
	}
	if p.manifest.Size == 0 {
		return nil
	}
	return record.ManifestList{p.manifest}
}

func anyShared(parts []Part) bool {
	return slices.ContainsFunc(parts, func(p Part) bool { return p.shared != "" })
}

// unshare returns the parts with each shared part replaced by a copy of its content.
func (u *Upload) unshare(ctx context.Context, s *Session, parts []Part) ([]Part, error) {
	return u.storeAgain(ctx, s, parts, func(p *Part) (bool, error) { return p.shared != "", nil })
}

// reencrypt replaces each part that lacks the encryption of s with an encrypted copy, and returns all parts.
func (u *Upload) reencrypt(ctx context.Context, s *Session, parts []Part) ([]Part, error) {
	return u.storeAgain(ctx, s, parts, func(p *Part) (bool, error) {
		manifests, err := s.shareable(ctx, u.name, p.manifests())
		return manifests == nil && p.Size > 0, err
	})
}

// storeAgain replaces each selected part with a copy that it stores through s, and returns all parts.
func (u *Upload) storeAgain(ctx context.Context, s *Session, parts []Part, selects func(*Part) (bool, error)) ([]Part, error) {
	parts = slices.Clone(parts)
	for i := range parts {
		p := &parts[i]
		if selected, err := selects(p); err != nil {
			return nil, err
		} else if !selected {
			continue
		}
		r := peer.With(u.s, peer.Options{CustomerSealed: u.s.opts.Encryption.Customer}).readChunks(ctx, u.name, p.manifests())
		own := Part{Number: p.Number, object: p.object}
		err := cmp.Or(s.storePart(ctx, u.name, &own, r, p.Size), r.Close())
		u.mu.Lock()
		u.discarded = append(u.discarded, own.manifest) // The copy is freed unless the manifest record lists it.
		u.mu.Unlock()
		if err != nil && errors.Is(err, foci.Gone) {
			err = &foci.Error{Kind: foci.Gone, Msg: fmt.Sprintf("the object is unchanged, because the source of part %d was deleted", p.Number), Err: err, Fix: "upload the part again"}
		}
		if err != nil {
			return nil, err
		}
		*p = own
	}
	return parts, nil
}

// ReadPart writes the content of a stored part to w. It fails with Gone if the part has been freed.
func (u *Upload) ReadPart(ctx context.Context, p Part, w io.Writer) error {
	if err := u.check([]Part{p}); err != nil || p.Size == 0 {
		return err
	}
	r := u.s.readChunks(ctx, u.name, p.manifests())
	defer r.Close()
	_, err := io.Copy(w, r)
	return annotate(fmt.Sprintf("read part %d of", p.Number), u.name, err)
}

// readChunks returns a reader for the chunks that a manifest record lists.
func (s *Session) readChunks(ctx context.Context, n foci.Name, manifests record.ManifestList) io.ReadCloser {
	rec := manifestRecord(n, manifests, nil)
	rec.Version = manifests[0].Version
	rec.Seal()
	c := &content{s: s, name: n}
	c.ctx, c.cancel = context.WithCancel(ctx)
	o := paging.Object{ReplicaState: record.ReplicaState{Base: rec.Version}}
	c.beginPages(paging.Inline(paging.Default(), o, rec.Entry, nil, rec.Payload), 0, int64(rec.Size), nil)
	return c
}
