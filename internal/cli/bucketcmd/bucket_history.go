package bucketcmd

import (
	"context"
	"fmt"
	"math"
	"slices"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"github.com/foci-store/foci/client"
	"github.com/foci-store/foci/internal/buckets/bucketadmin"
	"github.com/foci-store/foci/internal/buckets/bucketlayout"
	"github.com/foci-store/foci/internal/cli/command"
)

// addHistoryFlags adds --versions and --age to foci bucket set. Call it right after [GroupRequest.extendBucketSet],
// whose --dry-run and --yes it shares.
func addHistoryFlags(c *cobra.Command, a *command.App, r *command.Remote, shared *GroupRequest) {
	f, setOthers := c.Flags(), c.RunE
	var others []string
	f.VisitAll(func(flag *pflag.Flag) {
		if flag.Name != "dry-run" && flag.Name != "yes" {
			others = append(others, flag.Name)
		}
	})
	var keep client.Retention
	f.IntVar(&keep.Versions, "versions", 0, "number of earlier versions to keep for each object")
	command.DurationVar(f, &keep.Age, "age", 0, "minimum time to keep a version after it is replaced")
	c.RunE = func(c *cobra.Command, args []string) error {
		h := bucketlayout.HistoryChange{DryRun: shared.DryRun, AcceptDeletion: shared.Yes, Why: command.Invocation()}
		given := client.Retention{Versions: keep.Versions, Age: bucketadmin.DefaultAge}
		if f.Changed("versions") {
			h.Versions = &keep.Versions
		}
		if f.Changed("age") {
			h.Age, given.Age = &keep.Age, keep.Age
		}
		if h.Versions == nil && h.Age == nil {
			return setOthers(c, args)
		}
		if i := slices.IndexFunc(others, f.Changed); i >= 0 {
			return command.Usagef("--versions and --age cannot be combined with --%s", others[i])
		}
		if err := bucketadmin.CheckHistoryLimit(given); err != nil {
			return command.Usagef("--versions or --age is out of range: %w", err)
		}
		name, err := ParseName(args[0])
		if err != nil {
			return err
		}
		return r.WithClient(c.Context(), func(ctx context.Context, cl *client.Client) error {
			return setHistory(ctx, a, h, func(h bucketlayout.HistoryChange) (*bucketlayout.HistoryPlan, error) {
				ctx, cancel := context.WithTimeout(ctx, r.Timeout)
				defer cancel()
				return bucketlayout.SetBucketHistory(ctx, cl, name, h)
			})
		})
	}
}

// setHistory asks for confirmation if the change deletes history, sends the change and prints the result.
func setHistory(ctx context.Context, a *command.App, h bucketlayout.HistoryChange, send func(bucketlayout.HistoryChange) (*bucketlayout.HistoryPlan, error)) error {
	if !h.DryRun && !h.AcceptDeletion {
		switch p, err := send(bucketlayout.HistoryChange{Versions: h.Versions, Age: h.Age, DryRun: true}); {
		case err != nil:
			return err
		case p.Deletes:
			if err := a.Consent(ctx, false, deletionText(p)); err != nil {
				return err
			}
			h.AcceptDeletion = true
		}
	}
	p, err := send(h)
	if err != nil {
		return err
	}
	if p.Deletes {
		a.Message("%s", deletionText(p))
	}
	verb, from := "changed", retentionText(p.From)
	if h.DryRun {
		verb = "would change"
	}
	if p.Inherited {
		from += " (the nodes' setting)"
	}
	return a.Print(p, func() error {
		return a.Line("bucket %s: history %s from %s to %s", p.Bucket, verb, from, retentionText(p.To))
	})
}

func retentionText(r client.Retention) string {
	if r.Age == math.MaxInt64 {
		return "unlimited"
	}
	return fmt.Sprintf("%s, %v", command.Plural(r.Versions, "version"), r.Age)
}

// deletionText says which history a change deletes.
func deletionText(p *bucketlayout.HistoryPlan) string {
	text := fmt.Sprintf("the change permanently deletes the content of bucket %s that was replaced or removed more than %v ago", p.Bucket, p.To.Age)
	if p.To.Versions > 0 {
		text += ", except for " + command.Plural(p.To.Versions, "earlier version") + " of each object"
	}
	if p.Uneven {
		text += "; the nodes have different settings, so history that has expired on any node is deleted too"
	}
	return text + "; current content, S3 versions and object locks are not affected"
}
