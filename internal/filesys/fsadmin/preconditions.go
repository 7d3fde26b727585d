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

// obstacle describes the mounts that prevent a command.
type obstacle struct {
	matches      func(Mount) bool
	problem, fix string
}

var (
	anyMount = obstacle{func(m Mount) bool { return m.live }, "is in use", "unmount it on every host"}
	oldMount = obstacle{
		func(m Mount) bool { return m.live && m.Format1Only },
		"is in use by a release before 0.5.0", "upgrade foci on that host and mount the file system again",
	}
)

// requireSilence waits for one TTL, and fails as soon as a matching mount renews its lease. It does not compare
// the clocks of different hosts.
func (o obstacle) requireSilence(ctx context.Context, c *client.Client, s *Summary) error {
	if !slices.ContainsFunc(s.Mounts, o.matches) {
		return nil
	}
	interval := min(s.ttl()/10, time.Second)
	for began := time.Now(); ; {
		expired := time.Since(began) > s.ttl()
		if err := o.requireNoRenewal(ctx, c, s); err != nil || expired {
			return err
		}
		if !wait.For(ctx, interval) {
			return foci.Errorf(foci.Canceled, "canceled, nothing was changed: %w", context.Cause(ctx))
		}
	}
}

// requireNoRenewal fails if a matching mount has started or renewed its lease since s was read.
func (o obstacle) requireNoRenewal(ctx context.Context, c *client.Client, s *Summary) error {
	now, err := mounts(ctx, c, s.Name, s.ttl())
	for _, m := range now {
		if o.matches(m) && !slices.ContainsFunc(s.Mounts, func(old Mount) bool { return old.version == m.version }) {
			return &foci.Error{
				Kind: foci.Busy, Where: "file system " + s.Name,
				Msg: fmt.Sprintf("%s at %q on host %q, by process %d", o.problem, foci.Clip(m.Path), foci.Clip(m.Host), m.PID),
				Fix: o.fix + "; foci fs stat " + s.Name + " lists the mounts",
			}
		}
	}
	return err
}
