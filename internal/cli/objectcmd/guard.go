package objectcmd

import (
	"context"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/client"
	"github.com/foci-store/foci/internal/cli/command"
	"github.com/foci-store/foci/internal/cli/transfer"
	"github.com/foci-store/foci/internal/operate/bulk"
)

// guardedSession is like [command.Remote.Session], but fails if the bucket's policy denies one of the actions to everyone.
// A name without a key stands for the bucket.
func guardedSession(ctx context.Context, a *command.App, r *command.Remote, n foci.Name, actions []transfer.Action, do func(*client.Session) error) error {
	return r.Session(ctx, a, func(s *client.Session) error {
		if err := transfer.NewGuard(s).Check(ctx, n, actions...); err != nil {
			return err
		}
		return do(s)
	})
}

// reading returns the actions that read the selected version of an object.
func reading(version client.OpenOptions) []transfer.Action {
	return []transfer.Action{transfer.ReadAction(version == client.OpenOptions{})}
}

// deletingVersions returns the actions that delete a version permanently.
func deletingVersions(bypassesGovernance bool) []transfer.Action {
	if bypassesGovernance {
		return []transfer.Action{transfer.DeleteObjectVersion, transfer.BypassGovernance}
	}
	return []transfer.Action{transfer.DeleteObjectVersion}
}

// guardedRunner returns a runner that deletes versions, and skips the objects for which the policy denies that. With
// isPreview, the runner changes nothing.
func guardedRunner(s *client.Session, g *transfer.Guard, bucket string, isPreview bool) *bulk.Runner {
	actions := deletingVersions(s.Options().BypassGovernance)
	return &bulk.Runner{Bucket: bucket, SkipDenied: true, Apply: func(ctx context.Context, c *bulk.Change) error {
		if err := g.Check(ctx, c.Name, actions...); err != nil || isPreview {
			return err
		}
		return c.Apply(ctx, s)
	}}
}
