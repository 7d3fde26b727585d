package bucketcmd

import (
	"context"
	"time"

	"github.com/spf13/cobra"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/client"
	"github.com/foci-store/foci/internal/buckets/bucketadmin"
	"github.com/foci-store/foci/internal/buckets/lifecycle"
	"github.com/foci-store/foci/internal/cli/command"
	"github.com/foci-store/foci/internal/cli/timearg"
	"github.com/foci-store/foci/internal/s3proto/s3xml"
	"github.com/foci-store/foci/internal/server/settings"
)

func bucketLifecycle(a *command.App) *cobra.Command {
	var dryRun bool
	var at string
	c := &cobra.Command{
		Use:   "lifecycle BUCKET --dry-run",
		Short: "List what a bucket's lifecycle rules would delete",
		Long: `List the objects, versions, delete markers and multipart uploads that one run of a bucket's
lifecycle rules would delete. The command changes nothing, so --dry-run is required. The cluster
applies the rules about once a day. Set them with the S3 call PutBucketLifecycleConfiguration.

Each line shows the action, the rule's position, the size, the version or upload ID, and the key.
--at evaluates the rules at another time, against the bucket's present content.

This command needs an administrator credential, such as the admin.credential file that foci serve creates.

  # List what the next run would delete
  foci bucket lifecycle logs --dry-run
  # List what will have expired in 30 days
  foci bucket lifecycle logs --dry-run --at "in 30 days"`,
		Args: command.UsageArgs(cobra.ExactArgs(1)),
	}
	c.Flags().BoolVar(&dryRun, "dry-run", false, "list what the rules would delete (required)")
	c.Flags().StringVar(&at, "at", "", `evaluate the rules at this time, such as 2030-01-31 or "in 30 days" (default: now)`)
	return a.RemoteCommand(c, func(c *cobra.Command, r *command.Remote, args []string) error {
		name, err := ParseName(args[0])
		if err != nil {
			return err
		}
		if !dryRun {
			return command.Usagef("the cluster applies lifecycle rules by itself, about once a day; add --dry-run to list what the rules would delete")
		}
		now := time.Now()
		if c.Flags().Changed("at") {
			if now, err = timearg.Parse(at, now); err != nil {
				return command.Usagef("--at %w", err)
			}
		}
		return r.Session(c.Context(), a, func(s *client.Session) error {
			return previewLifecycle(c.Context(), a, &lifecycle.Bucket{Name: name, Session: s, Now: now})
		})
	})
}

// previewLifecycle prints what a run of the bucket's rules would delete.
func previewLifecycle(ctx context.Context, a *command.App, b *lifecycle.Bucket) error {
	rules, err := lifecycleRules(ctx, b.Session, b.Name)
	if err != nil {
		return err
	}
	for i := range rules {
		if problem := rules[i].Problem; problem != nil {
			a.Message("rule %d is invalid, so it is narrowed or skipped: %v", i+1, problem)
		}
	}
	var actions, freed int64
	err = b.Preview(ctx, rules, func(d lifecycle.Deletion) error {
		actions++
		if d.Action != lifecycle.AddMarker {
			freed += d.Size
		}
		return a.Print(d, func() error {
			id := d.ID
			if id == "" {
				id = "-"
			}
			return a.Line("%-14s  rule %d  %12d  %-26s  %s", d.Action, d.Rule, d.Size, id, d.Key)
		})
	})
	if err == nil && !a.JSON {
		a.Message("dry run at %s: %d to delete, %v permanently", b.Now.Format(time.RFC3339), actions, settings.Size(freed))
	}
	return err
}

// lifecycleRules reads a bucket's rules. It fails if the bucket has none, or if gateways do not apply
// them yet.
func lifecycleRules(ctx context.Context, s *client.Session, bucket string) ([]s3xml.LifecycleRule, error) {
	l, err := bucketadmin.ReadLifecycle(ctx, s, bucket)
	if err != nil {
		return nil, err
	}
	if len(l.Rules) == 0 {
		return nil, &foci.Error{Kind: foci.NotFound, Where: "bucket " + bucket, Msg: "there are no lifecycle rules", Fix: "set them with the S3 call PutBucketLifecycleConfiguration"}
	}
	return l.Rules, bucketadmin.RequireMigrated(ctx, s, bucket)
}
