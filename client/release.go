package client

import (
	"context"
	"errors"
	"slices"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/core/claims"
	"github.com/foci-store/foci/internal/protocol/record"
)

// claimWindow is how many uploads are claimed or released at a time.
const claimWindow = 8

// Release frees parts that were stored for an upload to n, unless an object uses them. Unlike
// [Upload.Abort], it is safe while another process completes the upload: either the object keeps its
// content, or the completion fails with Gone.
//
// Release needs a node client, and a response from every group of the bucket. It may be repeated after
// an error.
func (s *Session) Release(ctx context.Context, n foci.Name, parts ...Part) error {
	if err := n.Validate(); err != nil {
		return err
	}
	if err := (&Upload{name: n}).check(parts); err != nil {
		return annotate("release", n, err)
	}
	if s.client.layout.Load().IsLocked(n.Bucket) {
		var own record.ManifestList
		for i := range parts {
			own = append(own, parts[i].manifest)
		}
		return annotate("release", n, s.release(ctx, n, own))
	}
	return annotate("release", n, s.release(ctx, n, manifestsOf(parts)))
}

// release is [Session.Release] for manifests. In a bucket with object lock, only storage nodes may change the reference
// records, and the nodes update those records before they let a client free a chunk.
func (s *Session) release(ctx context.Context, n foci.Name, manifests record.ManifestList) error {
	if !s.client.layout.Load().IsLocked(n.Bucket) {
		return eachManifest(ctx, manifests, func(ctx context.Context, m *record.Manifest) error {
			_, _, err := s.client.peer.Uploads(foci.Recovery).Reclaim(ctx, n, m, 0)
			return err
		})
	}
	for i := range manifests {
		if err := s.free(ctx, n, manifests[i:i+1]); err != nil && !errors.Is(err, foci.ErrLocked) {
			return err
		}
	}
	return nil
}

// hold places the upload's hold on the chunks that the manifests list, so that the chunks outlive their source object.
// It needs a node client. It fails with Gone if the chunks were freed.
func (u *Upload) hold(ctx context.Context, manifests record.ManifestList) error {
	peer, bucket := u.s.client.peer, u.name.Bucket
	u.mu.Lock()
	u.held = append(u.held, manifests...)
	u.mu.Unlock()
	a := claims.Admission{Object: claims.Holder(u.name, u.id), Shared: true, HeldSince: time.Now().UnixNano()}
	return eachManifest(ctx, manifests, func(ctx context.Context, m *record.Manifest) error {
		a := a
		a.Chunks = m.Version
		admitted, err := peer.Uploads(foci.Reg).Admit(ctx, claims.Upload{Bucket: bucket, ID: m.Upload}, a)
		if err == nil && !admitted {
			return claims.ErrDead
		}
		return err
	})
}

// endHoldTimeout limits how long an unresponsive group delays a completion that has succeeded.
const endHoldTimeout = 5 * time.Second

// endOwnHolds ends the holds that a completed upload has placed on shared chunks. If it fails, the holds expire by age.
func (u *Upload) endOwnHolds(ctx context.Context) {
	u.mu.Lock()
	held := u.held
	u.mu.Unlock()
	_ = eachManifest(ctx, held, func(ctx context.Context, m *record.Manifest) error {
		ctx, cancel := context.WithTimeout(ctx, endHoldTimeout)
		defer cancel()
		return u.s.client.peer.Uploads(foci.Recovery).EndHold(ctx, u.name, u.id, m)
	})
}

// ReleaseSources ends the upload's hold on the chunks that the given parts share with their sources; see
// [Upload.CopyPart]. Call it only after the upload was completed or abandoned, because several parts may share the same
// chunks. A completed object keeps its content. [Upload.Complete] ends the hold for the parts that u has copied itself.
// Any other hold lasts until this call, or until unfinished uploads expire.
//
// ReleaseSources has the requirements of [Session.Release].
func (u *Upload) ReleaseSources(ctx context.Context, parts ...Part) error {
	shared := slices.DeleteFunc(slices.Clone(parts), func(p Part) bool { return p.shared == "" })
	err := eachManifest(ctx, manifestsOf(shared), func(ctx context.Context, m *record.Manifest) error {
		return u.s.client.peer.Uploads(foci.Recovery).EndHold(ctx, u.name, u.id, m)
	})
	if errors.Is(err, foci.ErrLocked) { // With object lock, only storage nodes may change reference records.
		return nil
	}
	return annotate("release", u.name, err)
}

// manifestsOf returns the chunks of all parts.
func manifestsOf(parts []Part) (manifests record.ManifestList) {
	for i := range parts {
		manifests = append(manifests, parts[i].manifests()...)
	}
	return manifests
}

// eachManifest calls do for each manifest concurrently, and returns the first error.
func eachManifest(ctx context.Context, manifests record.ManifestList, do func(context.Context, *record.Manifest) error) error {
	eg, ctx := errgroup.WithContext(ctx)
	eg.SetLimit(claimWindow)
	for i := range manifests {
		eg.Go(func() error { return do(ctx, &manifests[i]) })
	}
	return eg.Wait()
}
