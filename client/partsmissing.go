package client

import (
	"context"
	"errors"
	"fmt"

	"golang.org/x/sync/errgroup"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/core/quorum"
	"github.com/foci-store/foci/internal/protocol/wire"
)

// presenceWindow is how many parts are looked up at a time.
const presenceWindow = 64

// requireStored fails if the cluster lacks a part that u did not store itself. Such a part may
// have been aborted, or stored in another cluster: a backup omits the chunks of open uploads.
//
// One version query for each part is enough. A backup has all chunks of a part or none, and Abort frees a part's first
// chunk before its other chunks.
//
// requireStored also fails if a part's encryption is incompatible with the given encryption of the object.
func (u *Upload) requireStored(caller context.Context, parts []Part, object Encryption) error {
	known := map[foci.UploadID]bool{}
	u.mu.Lock()
	for _, m := range u.stored() {
		known[m.Upload] = true
	}
	u.mu.Unlock()
	if object != u.s.opts.Encryption || u.inherits.Load() { // Look up the upload's own parts too.
		clear(known)
	}
	eg, ctx := errgroup.WithContext(caller)
	eg.SetLimit(presenceWindow)
	for i := range parts {
		for _, m := range parts[i].manifests() {
			if !known[m.Upload] {
				known[m.Upload] = true
				eg.Go(func() error {
					p := &Part{Number: parts[i].Number, manifest: m}
					if err := u.findPart(ctx, p); err != nil {
						return err
					}
					return u.checkEncryption(ctx, p, object)
				})
			}
		}
	}
	return eg.Wait()
}

// findPart looks up the first chunk of a part.
func (u *Upload) findPart(ctx context.Context, p *Part) error {
	s, bucket := u.s, u.name.Bucket
	id := foci.ChunkID(bucket, p.manifest.Upload, 0)
	cfg, err := s.config(ctx, u.name, id, s.opts.Ack)
	if err != nil {
		return err
	}
	m := quorum.NewPresence(cfg, id, p.manifest.Version)
	s.run(ctx, m, s.op(id, wire.ChunkScope(bucket, p.manifest.Upload, 0), bucket, foci.Reg, cfg.Deadline))
	if err = orCanceled(ctx, m.Result()); err == nil {
		return nil
	}
	e := &foci.Error{Kind: foci.KindOf(err), Msg: fmt.Sprintf("the object is unchanged, because part %d was not found", p.Number), Err: err}
	if e.Kind == foci.Gone {
		e.Fix = "upload the part again"
	}
	return e
}

// checkEncryption looks up the encryption of a part, and fails unless it is compatible with the object's
// encryption.
func (u *Upload) checkEncryption(ctx context.Context, p *Part, object Encryption) error {
	has, err := u.s.chunkEncryption(ctx, u.name, &p.manifest)
	switch {
	case errors.Is(err, foci.Denied) && object == u.s.opts.Encryption: // A write-only client cannot look up the part, so the check is skipped.
		return nil
	case err != nil:
		return err
	case has.Key != "" && object.IsZero() && u.s.bucketEncryption(u.name.Bucket).IsZero():
		return &encryptedPart{has}
	}
	return checkPartEncryption(p.Number, has, object)
}

// encryptedPart reports that an unencrypted object would list an encrypted part.
type encryptedPart struct{ encryption Encryption }

func (e *encryptedPart) Error() string { return "a part is encrypted with " + e.encryption.String() }
