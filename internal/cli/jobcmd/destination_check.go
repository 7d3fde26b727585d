package jobcmd

import (
	"context"
	"errors"

	"github.com/spf13/cobra"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/client"
	"github.com/foci-store/foci/internal/cli/command"
	"github.com/foci-store/foci/internal/jobs/notify"
	"github.com/foci-store/foci/internal/remote/destination"
	"github.com/foci-store/foci/internal/remote/s3store"
)

// destinationChecked is the --json output of foci destination check.
type destinationChecked struct {
	Name   string `json:"name"`
	Result string `json:"result"`
}

func destinationCheck(a *command.App) *cobra.Command {
	var r command.Remote
	c := &cobra.Command{
		Use:   "check NAME [BUCKET]",
		Short: "Test the address and the secret of a destination",
		Long: `Connect to a destination with its stored secret, and exit with status 1 if that fails. For an S3
store or a Foci cluster, the command only reads, and also lists BUCKET if you name one. A
webhook or a NATS subject receives a test event.

The connection comes from this machine. Jobs, such as mirrors, connect from the nodes.
To see their errors, use foci jobs.

  # Test a destination
  foci destination check offsite
  # Test a key pair that may use only one bucket
  foci destination check offsite backups`,
		Args: destinationArgs(1, 2),
	}
	c.RunE = func(c *cobra.Command, args []string) error {
		return r.Session(c.Context(), a, func(s *client.Session) error {
			d, err := destination.NewStore(s).Open(c.Context(), args[0])
			if err != nil {
				return err
			}
			bucket := append(args, "")[1]
			ctx, cancel := context.WithTimeout(c.Context(), r.Timeout)
			defer cancel()
			result, err := checkDestination(ctx, d, bucket)
			if err != nil {
				return err
			}
			return a.Print(destinationChecked{d.Name, result}, func() error { return a.Line("%s: %s", d.Name, result) })
		})
	}
	r.Add(a, c)
	return c
}

// checkDestination connects to a destination, and says what has succeeded. The bucket may be empty.
func checkDestination(ctx context.Context, d *destination.Opened, bucket string) (result string, err error) {
	switch {
	case d.Kind == destination.S3:
		return checkS3Destination(ctx, d, bucket)
	case d.Kind == destination.Foci:
		return checkFociDestination(ctx, d, bucket)
	case bucket != "":
		return "", command.Usagef("BUCKET applies only to the kinds s3 and foci")
	}
	return "the test event was accepted", notify.Check(ctx, d)
}

func checkS3Destination(ctx context.Context, d *destination.Opened, bucket string) (string, error) {
	store, err := s3store.New(d, s3store.Options{Attempts: 2})
	if err != nil {
		return "", err
	}
	defer store.Close()
	if bucket != "" {
		for _, err = range store.List(ctx, bucket, s3store.ListOptions{PageSize: 1}) {
			break
		}
		return "the bucket " + bucket + " can be listed", err
	}
	buckets, err := store.Client.ListBuckets(ctx)
	err = store.Explain(err, "list the buckets of", "", "")
	if denied, ok := errors.AsType[*foci.Error](err); ok && s3store.Code(err) == "AccessDenied" {
		denied.Fix = "if the key pair may use only some buckets, run foci destination check " + d.Name + " BUCKET"
	}
	return "the store lists " + command.Plural(len(buckets), "bucket"), err
}

func checkFociDestination(ctx context.Context, d *destination.Opened, bucket string) (string, error) {
	other, err := d.Dial(ctx, nil)
	if err != nil {
		return "", err
	}
	defer other.Close()
	if bucket == "" {
		return "the cluster accepts the connection", nil
	}
	s := other.Session(client.SessionOptions{})
	if _, err = s.StatBucket(ctx, bucket); err == nil {
		_, err = s.ListPage(ctx, bucket, client.ListOptions{Limit: 1})
	}
	return "the bucket " + bucket + " can be listed", err
}
