package fsadmin

import (
	"context"
	"fmt"
	"slices"
	"time"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/client"
	"github.com/foci-store/foci/internal/base/wait"
	"github.com/foci-store/foci/internal/protocol/reserved"
)

// requireAdmin fails unless the client may change the layout. It tests
// the right by listing a reserved bucket, which only an administrator may do.
func requireAdmin(ctx context.Context, c *client.Client, verb string) error {
	_, err := c.Session(client.SessionOptions{}).ListPage(ctx, reserved.Bucket, client.ListOptions{Limit: 1})
	if err != nil && foci.KindOf(err) == foci.Denied {
		return &foci.Error{Kind: foci.Denied, Msg: "only an administrator can " + verb + " a file system", Fix: "pass an administrator's credential with --credential"}
	}
	return err
}

// requireSilence waits for one TTL, and fails as soon as a mount renews its lease. It does not compare
// the clocks of different hosts.
func requireSilence(ctx context.Context, c *client.Client, s *Summary) error {
	if !slices.ContainsFunc(s.Mounts, func(m Mount) bool { return m.live }) {
		return nil
	}
	interval := min(s.ttl()/10, time.Second)
	for began := time.Now(); ; {
		expired := time.Since(began) > s.ttl()
		if err := requireNoRenewal(ctx, c, s); err != nil || expired {
			return err
		}
		if !wait.For(ctx, interval) {
			return foci.Errorf(foci.Canceled, "canceled, nothing was changed: %w", context.Cause(ctx))
		}
	}
}

// requireNoRenewal fails if a mount has started or renewed its lease since s was read.
func requireNoRenewal(ctx context.Context, c *client.Client, s *Summary) error {
	now, err := mounts(ctx, c, s.Name, s.ttl())
	for _, m := range now {
		if m.live && !slices.ContainsFunc(s.Mounts, func(old Mount) bool { return old.version == m.version }) {
			return &foci.Error{
				Kind: foci.Busy, Where: "file system " + s.Name,
				Msg: fmt.Sprintf("is in use at %q on host %q, by process %d", foci.Clip(m.Path), foci.Clip(m.Host), m.PID),
				Fix: "unmount it on every host; foci fs stat " + s.Name + " lists the mounts",
			}
		}
	}
	return err
}
