package client

import (
	"context"
	"crypto/rand"
	"errors"
	"strings"
	"time"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/protocol/reserved"
)

// withoutDeliveries blocks the delivery of access logs to an empty bucket, and calls the remove function while
// deliveries are blocked. [reserved.RemovalClaims] describes the protocol.
func (c *Client) withoutDeliveries(ctx context.Context, bucket string, remove func(context.Context) error) error {
	ctx, cancel := context.WithTimeout(ctx, reserved.ClaimTime)
	defer cancel()
	s := c.Session(SessionOptions{})
	claim := reserved.Name(reserved.RemovalClaims, bucket+"/"+rand.Text())
	_, err := s.Put(ctx, claim, strings.NewReader(""), 0, PutOptions{})
	if err != nil && !errors.Is(err, foci.ErrNoSpace) { // A full disk refuses the claim, but that must not prevent the removal of the bucket.
		return err
	}
	if err = c.requireNoDelivery(ctx, bucket); err == nil {
		err = remove(ctx)
	}
	switch { // If the claim cannot be removed, it expires.
	case err == nil && c.borrowed: // A hosted client outlives this call, so it can remove the claim in the background.
		s.RemoveAsync(context.WithoutCancel(ctx), claim, nil)
	case err == nil || foci.KindOf(err) != foci.OutcomeUnknown:
		_, _ = s.Remove(ctx, claim)
	}
	return err
}

// requireNoDelivery fails if an access log is being delivered to a bucket, or has arrived since the bucket was found empty.
func (c *Client) requireNoDelivery(ctx context.Context, bucket string) error {
	s := c.Session(SessionOptions{})
	var expired []Item
	for claim, err := range s.List(ctx, reserved.Bucket, ListOptions{Prefix: reserved.DeliveryClaims + bucket + "/"}) {
		if err != nil {
			return err
		}
		if time.Since(claim.Modified) < reserved.ClaimLifetime {
			return &foci.Error{
				Kind: foci.Busy, Where: "bucket " + bucket, Msg: "cannot be removed: an access log is being delivered to the bucket",
				Fix: "turn that logging off and try again; an interrupted delivery blocks the removal for up to 15 minutes",
			}
		}
		expired = append(expired, claim)
	}
	lister := s
	if len(expired) > 0 { // An interrupted delivery may have reached only one replica, from which a repair would spread the log.
		lister = c.Session(SessionOptions{Read: foci.All})
	}
	if err := lister.requireRemovable(ctx, bucket); err != nil {
		return err
	}
	for _, claim := range expired { // Errors are ignored: a leftover claim only makes the next removal ask all replicas too.
		_, _ = s.RemoveIf(ctx, foci.Name{Bucket: reserved.Bucket, Key: claim.Key}, Condition{IfVersion: claim.Version})
	}
	return nil
}
