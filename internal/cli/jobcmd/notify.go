package jobcmd

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/client"
	"github.com/foci-store/foci/internal/buckets/notification"
	"github.com/foci-store/foci/internal/cli/command"
	"github.com/foci-store/foci/internal/remote/destination"
	"github.com/foci-store/foci/internal/remote/job"
)

func notifyCommand(a *command.App) *cobra.Command {
	return command.Group(&cobra.Command{
		Use:   "notify",
		Short: "Send a bucket's events to a webhook or to NATS",
		Long: `Manage the rules that send events in S3's format when objects are created or removed.
The cluster delivers each event at least once, whichever interface made the change. These are the same
rules that mc event and the S3 call PutBucketNotificationConfiguration manage.

These commands need an administrator credential, such as the admin.credential file that foci serve creates.

  # Send the events of a bucket to the destination indexer
  foci notify add photos indexer`,
	}, notifyAdd(a), notifyList(a), notifyRemove(a))
}

func notifyAdd(a *command.App) *cobra.Command {
	var rule notification.Rule
	var events []string
	c := &cobra.Command{
		Use:   "add BUCKET DESTINATION",
		Short: "Add a notification rule to a bucket",
		Long: `Add a rule that sends a bucket's events to a webhook or NATS destination. Define the destination first with
foci destination add. The rule covers the writes that begin after this command has returned.

--event accepts put, delete, and S3's names, such as s3:ObjectRemoved:DeleteMarkerCreated.

  # Report every new and removed object
  foci notify add photos indexer
  # Report only new JPEG files below uploads/
  foci notify add photos thumbnails --event put --prefix uploads/ --suffix .jpg`,
	}
	c.Flags().StringSliceVar(&events, "event", []string{"put", "delete"}, "the events to send, separated by commas")
	c.Flags().StringVar(&rule.Prefix, "prefix", "", "report only the keys that begin with this text")
	c.Flags().StringVar(&rule.Suffix, "suffix", "", "report only the keys that end with this text")
	c.Flags().StringVar(&rule.ID, "id", "", "the rule's ID, which each event carries (default: generated)")
	return a.RemoteCommand(c, func(c *cobra.Command, r *command.Remote, args []string) error {
		bucket := args[0]
		if err := cmp.Or(foci.ValidateBucket(bucket), destination.CheckName(args[1])); err != nil {
			return command.Usage(err)
		}
		for _, e := range events {
			rule.Events = append(rule.Events, cmp.Or(eventAliases[e], e))
		}
		return r.Session(c.Context(), a, func(s *client.Session) error {
			if err := addRule(c.Context(), s, bucket, args[1], &rule); err != nil {
				return err
			}
			return a.Print(ruleRow{Bucket: bucket, Destination: args[1], Rule: rule}, func() error {
				return a.Line("added the rule %s to bucket %s", rule.ID, bucket)
			})
		})
	})
}

// eventAliases maps the short names that mc uses to S3's names.
var eventAliases = map[string]string{"put": notification.AllCreated, "delete": notification.AllRemoved}

// addRule completes a rule and stores it. If the same rule exists, that rule keeps its undelivered events and becomes
// an administrator's rule.
func addRule(ctx context.Context, s *client.Session, bucket, to string, rule *notification.Rule) error {
	d, err := destination.NewStore(s).Get(ctx, to)
	if err != nil {
		return err
	}
	rule.ARN = notification.ARN(d.Name, string(d.Kind))
	rule.ID = cmp.Or(rule.ID, rule.DefaultID())
	exists := false
	err = notification.Store{Session: s}.Edit(ctx, bucket, job.Owner{}, func(old []notification.Rule) ([]notification.Rule, error) {
		if i := slices.IndexFunc(old, func(o notification.Rule) bool { return o.ID == rule.ID && o.Destination() == to }); i >= 0 {
			rule.ARN = old[i].ARN // An S3 client may have chosen a region, or MinIO's format.
		}
		if exists = slices.ContainsFunc(old, rule.Equal); exists {
			return old, nil
		}
		return append(old, *rule), nil
	})
	if err != nil || !exists {
		return err
	}
	_, err = job.Store{Session: s}.Update(ctx, job.RuleName(bucket, rule.ID), func(j *job.Job) error {
		if stored, err := notification.RuleOf(j); err == nil && rule.Equal(stored) { // The owner may have changed the rule meanwhile.
			j.Owner = job.Owner{}
		}
		return nil
	})
	return err
}

// ruleRow is the JSON form of a rule. Only foci notify ls sets the fields of the job's status.
type ruleRow struct {
	Bucket      string `json:"bucket"`
	Destination string `json:"destination"`
	notification.Rule
	Owner  string     `json:"owner,omitempty"`
	State  job.Health `json:"state,omitempty"`
	Reason string     `json:"reason,omitempty"`
}

func notifyList(a *command.App) *cobra.Command {
	c := &cobra.Command{
		Use:   "ls [BUCKET]",
		Short: "List notification rules",
		Long: `List the notification rules of one bucket, or of all buckets. Each rule is a job named BUCKET/ID,
so foci jobs shows its lag and its failing keys, and can pause it.

  # List the rules of a bucket
  foci notify ls photos`,
	}
	return a.SessionCommand(c, func(c *cobra.Command, s *client.Session, args []string) error {
		rows, err := ruleRows(c.Context(), s, args)
		if err != nil {
			return err
		}
		return printRules(a, rows)
	})
}

// ruleRows returns the rules of the given buckets, or of all buckets if none is given.
func ruleRows(ctx context.Context, s *client.Session, buckets []string) (rows []ruleRow, err error) {
	jobs := job.Store{Session: s}
	all, err := jobs.Statuses(ctx)
	if err != nil {
		return nil, err
	}
	for _, bucket := range buckets {
		if _, err := s.StatBucket(ctx, bucket); err != nil {
			return nil, err
		}
	}
	for _, status := range all {
		j := &status.Job
		if j.Kind != job.Notification || len(buckets) > 0 && !slices.Contains(buckets, j.Bucket) {
			continue
		}
		removed, err := jobs.BucketRemoved(ctx, j)
		if err != nil {
			return nil, err
		}
		if removed && !j.Restored {
			continue
		}
		rule, err := notification.RuleOf(j)
		if err != nil {
			return nil, err
		}
		rows = append(rows, ruleRow{j.Bucket, j.Destination, rule, j.Owner.Name, status.Health, status.Reason})
	}
	return rows, nil
}

func printRules(a *command.App, rows []ruleRow) error {
	var cells [][]string
	for _, r := range rows {
		a.PrintItem(r)
		events := strings.NewReplacer(notification.AllCreated, "put", notification.AllRemoved, "delete").Replace(strings.Join(r.Events, ","))
		cells = append(cells, []string{r.Bucket, r.ID, r.Destination, events, cmp.Or(r.Prefix, "-"), cmp.Or(r.Suffix, "-"), string(r.State)})
	}
	return a.Listing("BUCKET ID DESTINATION EVENTS PREFIX SUFFIX STATE", cells, "there are no notification rules; add one with foci notify add")
}

func notifyRemove(a *command.App) *cobra.Command {
	c := &cobra.Command{
		Use:   "rm BUCKET ID",
		Short: "Remove a notification rule",
		Long: `Remove a notification rule. Its undelivered events are dropped. To stop a rule and keep
its events, use foci jobs pause.

  # Remove a rule by the ID that foci notify ls shows
  foci notify rm photos thumbnails-5c1f0a9e`,
	}
	return a.RemoteCommand(c, func(c *cobra.Command, r *command.Remote, args []string) error {
		bucket, id := args[0], args[1]
		if err := foci.ValidateBucket(bucket); err != nil {
			return command.Usage(err)
		}
		return r.Session(c.Context(), a, func(s *client.Session) error {
			row := ruleRow{Bucket: bucket}
			err := notification.Store{Session: s}.Edit(c.Context(), bucket, job.Owner{}, func(old []notification.Rule) ([]notification.Rule, error) {
				i := slices.IndexFunc(old, func(o notification.Rule) bool { return o.ID == id })
				if i < 0 {
					return nil, &foci.Error{Kind: foci.NotFound, Where: "bucket " + bucket, Msg: fmt.Sprintf("there is no notification rule %q", foci.Clip(id)), Fix: "list the rules with foci notify ls"}
				}
				row.Rule, row.Destination = old[i], old[i].Destination()
				return slices.Delete(old, i, i+1), nil
			})
			if err != nil {
				return err
			}
			return a.Print(row, func() error { return a.Line("removed the rule %s from bucket %s", id, bucket) })
		})
	})
}
