package bucketcmd

import (
	"context"
	"strconv"

	"github.com/spf13/cobra"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/client"
	"github.com/foci-store/foci/internal/base/display"
	"github.com/foci-store/foci/internal/cli/change"
	"github.com/foci-store/foci/internal/cli/command"
	"github.com/foci-store/foci/internal/operate/declare"
	"github.com/foci-store/foci/internal/s3/throttle"
)

func limitCommand(a *command.App) *cobra.Command {
	return command.Group(&cobra.Command{
		Use:   "limit",
		Short: "Limit the S3 traffic of a user, a role or a bucket",
		Long: `Manage rate limits. Each S3 gateway applies the limits separately. It slows transfers down, and
answers excess requests with SlowDown. Limits also apply to transfers in the console, but not to
native clients or mounts.

These commands need an administrator credential.

  # Limit the user alice, with all her keys and sessions
  foci limit set user alice --requests 200 --bandwidth 50MiB
  # List all limits
  foci limit ls`,
	}, limitSet(a), limitList(a), limitRemove(a))
}

func limitSubject(args []string) throttle.Subject {
	return throttle.Subject{Kind: throttle.Kind(args[0]), Name: args[1]}
}

func limitArgs(c *cobra.Command, args []string) error {
	if err := command.UsageArgs(cobra.ExactArgs(2))(c, args); err != nil {
		return err
	}
	return command.Usage(limitSubject(args).Validate())
}

func limitSet(a *command.App) *cobra.Command {
	c := &cobra.Command{
		Use:   "set user|role|bucket NAME",
		Short: "Set or change a limit",
		Long: `Set the rates that the flags name, and keep the other rate. The gateways apply a change to new requests
within a second. A role's limit applies to each user and each OpenID person in that role separately.

  # Limit the uploads and downloads of a bucket
  foci limit set bucket videos --bandwidth 200MiB
  # Allow each analyst 100 requests per second
  foci limit set role analysts --requests 100
  # Lift only the limit on requests
  foci limit set user alice --requests 0`,
		Args: limitArgs,
	}
	c.Flags().Int64("requests", 0, "most requests per second; 0 means no limit")
	c.Flags().Var(new(display.Size), "bandwidth", "maximum content bytes per second, for uploads and downloads together, such as 50MiB; 0 means no limit")
	change.Bind(c, "requests=limit.requests_per_second", "bandwidth=limit.bytes_per_second")
	return a.RemoteCommand(c, func(c *cobra.Command, r *command.Remote, args []string) error {
		e := throttle.Entry{Subject: limitSubject(args)}
		subjects := map[throttle.Kind]declare.Collection{throttle.User: declare.Users, throttle.Role: declare.Roles, throttle.Bucket: declare.Buckets}
		show := func(ctx context.Context, cl *client.Client) (err error) {
			if e.Limit, err = (throttle.Store{Session: cl.Session(client.SessionOptions{})}).Get(ctx, e.Subject); err != nil {
				return err
			}
			requests, bytes := limitTexts(e.Limit)
			return a.Print(e, func() error {
				return a.Line("%v: requests %s, bandwidth %s, at each gateway", e.Subject, requests, bytes)
			})
		}
		return change.Request{In: subjects[e.Kind], Action: declare.Change, Name: e.Name, Then: show}.Run(c, a, r)
	})
}

func limitTexts(l throttle.Limit) (requests, bytes string) {
	requests, bytes = "unlimited", "unlimited"
	if l.Requests > 0 {
		requests = strconv.FormatInt(l.Requests, 10) + "/s"
	}
	if l.Bytes > 0 {
		bytes = display.Size(l.Bytes).String() + "/s"
	}
	return requests, bytes
}

func limitList(a *command.App) *cobra.Command {
	c := &cobra.Command{
		Use:   "ls",
		Short: "List the limits",
		Long: `List the limits of all users, roles and buckets.

  # Print one JSON object per limit
  foci limit ls --json`,
	}
	return a.SessionCommand(c, func(c *cobra.Command, s *client.Session, _ []string) error {
		all, err := throttle.Store{Session: s}.All(c.Context())
		if err != nil {
			return err
		}
		var rows [][]string
		for _, e := range all {
			requests, bytes := limitTexts(e.Limit)
			rows = a.List(rows, e, []string{string(e.Kind), e.Name, requests, bytes})
		}
		return a.Table("KIND NAME REQUESTS BANDWIDTH", rows)
	})
}

func limitRemove(a *command.App) *cobra.Command {
	c := &cobra.Command{
		Use:   "rm user|role|bucket NAME",
		Short: "Remove a limit",
		Long: `Remove the limits on requests and on bytes. Running transfers keep their pace until they end.

  # Remove the limit of the bucket videos
  foci limit rm bucket videos`,
		Args: limitArgs,
	}
	return a.SessionCommand(c, func(c *cobra.Command, s *client.Session, args []string) error {
		store, of := throttle.Store{Session: s}, limitSubject(args)
		if l, err := store.Get(c.Context(), of); err == nil && l == (throttle.Limit{}) {
			return &foci.Error{Kind: foci.NotFound, Where: of.String(), Msg: "there is no limit to remove", Fix: "list the limits with foci limit ls"}
		}
		return store.Remove(c.Context(), of)
	})
}
