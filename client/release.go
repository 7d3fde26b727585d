package client

import (
	"context"
	"errors"
	"math"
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
// an error. Until all nodes are upgraded it frees nothing, and the nodes free the parts by age.
func (s *Session) Release(ctx context.Context, n foci.Name, parts ...Part) error {
	if err := n.Validate(); err != nil {
		return err
	}
	if err := (&Upload{name: n}).check(parts); err != nil {
		return annotate("release", n, err)
	}
	if len(parts) == 0 || !s.client.peer.CanShare(ctx, n.Bucket) {
		return nil
	}
	if s.client.layout.Load().IsLocked(n.Bucket) {
		return annotate("release", n, s.releaseLocked(ctx, n, parts))
	}
	uploads := s.client.peer.Uploads(foci.Recovery)
	eg, ctx := errgroup.WithContext(ctx)
	eg.SetLimit(claimWindow)
	for i := range parts {
		for _, m := range parts[i].manifests() {
			eg.Go(func() error {
				_, _, err := uploads.Reclaim(ctx, n, &m, math.MaxInt64)
				return err
			})
		}
	}
	return annotate("release", n, eg.Wait())
}

// hold claims the chunks of a head for an unfinished upload to another object, so that they outlive
// their source. It needs a node client. It fails with Gone if the chunks were freed.
func (s *Session) hold(ctx context.Context, to foci.Name, head record.Head) error {
	if !s.client.peer.CanShare(ctx, to.Bucket) {
		return claims.ErrSharingOff
	}
	uploads := s.client.peer.Uploads(foci.Reg)
	a := claims.Admission{Object: foci.ObjectID(to), Shared: true, HeldSince: time.Now().UnixNano()}
	eg, ctx := errgroup.WithContext(ctx)
	eg.SetLimit(claimWindow)
	for i := range head {
		eg.Go(func() error {
			_, err := uploads.Admit(ctx, claims.Upload{Bucket: to.Bucket, ID: head[i].Upload}, a)
			return err
		})
	}
	return eg.Wait()
}

// releaseLocked releases parts in a bucket with object lock. Only storage nodes may change the reference
// records there, and they do so before they let a client free a chunk. The claims on shared parts expire by age.
func (s *Session) releaseLocked(ctx context.Context, n foci.Name, parts []Part) error {
	for i := range parts {
		if err := s.free(ctx, n, []record.Manifest{parts[i].manifest}); err != nil && !errors.Is(err, foci.ErrLocked) {
			return err
		}
	}
	return nil
}
