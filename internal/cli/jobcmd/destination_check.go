package jobcmd

import (
	"context"

	"github.com/spf13/cobra"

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
	// Limits describes the features that an S3 store lacks.
	Limits []string `json:"limits,omitempty"`
}

func destinationCheck(a *command.App) *cobra.Command {
	c := &cobra.Command{
		Use:   "check NAME [BUCKET]",
		Short: "Test the address and the secret of a destination",
		Long: `Connect to a destination with its stored secret, and exit with status 1 if that fails. For an S3
store or a Foci cluster, the command only reads, and also lists BUCKET if you name one. It
prints the features that an S3 store lacks. A webhook or a NATS subject receives a test event.

The connection comes from this machine. Jobs, such as mirrors, connect from the nodes.
To see their errors, use foci jobs.

  # Test a destination
  foci destination check offsite
  # Test a key pair that may use only one bucket
  foci destination check offsite backups`,
		Args: destinationArgs(1, 2),
	}
	return a.RemoteCommand(c, func(c *cobra.Command, r *command.Remote, args []string) error {
		return r.Session(c.Context(), a, func(s *client.Session) error {
			d, err := destination.NewStore(s).Open(c.Context(), args[0])
			if err != nil {
				return err
			}
			bucket := append(args, "")[1]
			ctx, cancel := context.WithTimeout(c.Context(), r.Timeout)
			defer cancel()
			r, err := checkDestination(ctx, d, bucket)
			if err != nil {
				return err
			}
			return a.Print(destinationChecked{d.Name, r.Result, r.Limits}, func() error {
				for _, line := range reportLines(d.Name, r) {
					if err := a.Line("%s", line); err != nil {
						return err
					}
				}
				return nil
			})
		})
	})
}

// reportLines formats the report about a destination.
func reportLines(name string, r s3store.Report) (lines []string) {
	for _, text := range append([]string{r.Result}, r.Limits...) {
		if text != "" {
			lines = append(lines, name+": "+text)
		}
	}
	return lines
}

// checkDestination connects to a destination, and says what has succeeded. The bucket may be empty.
func checkDestination(ctx context.Context, d *destination.Opened, bucket string) (r s3store.Report, err error) {
	switch {
	case d.Kind == destination.S3:
		return s3store.Examine(ctx, d, bucket)
	case d.Kind == destination.Foci:
		r.Result, err = checkFociDestination(ctx, d, bucket)
	case bucket != "":
		err = command.Usagef("BUCKET applies only to the kinds s3 and foci")
	default:
		r.Result, err = "the test event was accepted", notify.Check(ctx, d)
	}
	return r, err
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
