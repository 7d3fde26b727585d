package jobcmd

import (
	"context"
	"strings"

	"github.com/spf13/cobra"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/client"
	"github.com/foci-store/foci/internal/cli/command"
	"github.com/foci-store/foci/internal/cluster/peer"
	"github.com/foci-store/foci/internal/remote/destination"
	"github.com/foci-store/foci/internal/remote/job"
	"github.com/foci-store/foci/internal/remote/s3store"
)

func destinationCommand(a *command.App) *cobra.Command {
	return command.Group(&cobra.Command{
		Use:   "destination",
		Short: "Define outside stores, clusters and event receivers",
		Long: `A destination gives a name to an S3 store, another Foci cluster, a webhook or a NATS server.
Imports, mirrors, backups and notification rules refer to that name. The cluster stores the secret
encrypted, and no command prints it.

These commands need an administrator credential.

  # Define an S3 store, and enter its key pair at a prompt
  foci destination add offsite s3 https://s3.eu-west-1.amazonaws.com
  # Test the connection
  foci destination check offsite`,
	}, destinationAdd(a), destinationList(a), destinationShow(a), destinationSet(a), destinationRemove(a), destinationCheck(a))
}

// destinationArgs accepts a number of arguments within the given bounds. The first argument is the name of a
// destination.
func destinationArgs(least, most int) cobra.PositionalArgs {
	count := cobra.RangeArgs(least, most)
	if least == most {
		count = cobra.ExactArgs(least)
	}
	return func(c *cobra.Command, args []string) error {
		if err := command.UsageArgs(count)(c, args); err != nil {
			return err
		}
		return command.Usage(destination.CheckName(args[0]))
	}
}

func destinationAdd(a *command.App) *cobra.Command {
	var flags destinationFlags
	c := &cobra.Command{
		Use:   "add NAME KIND ADDRESS",
		Short: "Define a destination",
		Long: `Define a destination. The command tests an S3 store, and keeps the destination even if the test fails.

  ADDRESS                    KIND     SECRET
  https://HOST[:PORT]        s3       access key and secret key on two lines, or AWS's CSV file
  HOST:PORT[,HOST:PORT...]   foci     a credential of the other cluster
  https://HOST/PATH          webhook  a signing key of at least 16 characters
  nats://HOST:PORT[,...]     nats     a token, a user and a password, or a .creds file

The secret comes from the --secret file, or from a prompt. If a webhook's URL holds a token, write its
path as /... and enter the URL at the prompt. A webhook's file may also have the lines "URL:
https://HOST/PATH" and "Authorization: Bearer TOKEN".

  # Define a MinIO server that has a private CA
  foci destination add old s3 https://minio.example.com:9000 --secret minio.keys --ca ca.pem
  # Define a second cluster
  foci destination add dr foci a.example.com:1025,b.example.com:1025 --secret dr.credential
  # Define a webhook that the rules of the bucket photos may use
  foci destination add thumbs webhook https://example.com/hook --secret hook.key --allow-bucket photos
  # Define a chat service whose URL holds a token, and enter the URL at a prompt
  foci destination add chat webhook https://hooks.slack.com/...
  # Define a NATS server that needs no login
  foci destination add bus nats nats://10.0.0.7:4222 --subject foci.events --no-secret`,
		Args: destinationArgs(3, 3),
	}
	flags.add(c)
	return a.RemoteCommand(c, func(c *cobra.Command, r *command.Remote, args []string) error {
		d := destination.Destination{Name: args[0], Kind: destination.Kind(args[1]), Address: args[2]}
		if err := flags.readCA(a); err != nil {
			return err
		}
		flags.apply(c, &d)
		if err := d.Validate(); err != nil {
			return command.Usage(err)
		}
		secret, err := flags.readSecret(c.Context(), a, &d)
		if err != nil {
			return err
		}
		return r.Session(c.Context(), a, func(s *client.Session) error {
			if err := destination.NewStore(s).Add(c.Context(), d, *secret); err != nil || d.Kind != destination.S3 {
				return err
			}
			added := &destination.Opened{Destination: d, Secret: *secret, Network: peer.Of(s.Client()).Network()}
			for _, line := range reportLines(d.Name, s3store.ExamineNew(c.Context(), added)) {
				a.Message("%s", line)
			}
			return nil
		})
	})
}

func destinationSet(a *command.App) *cobra.Command {
	var flags destinationFlags
	c := &cobra.Command{
		Use:   "set NAME",
		Short: "Change a destination or replace its secret",
		Long: `Change the settings that the flags name, and keep the others. An empty value clears a setting.
--allow-user and --allow-bucket replace their lists. Running jobs use the new settings within a few
seconds.

A secret is valid only for the address with which it was stored, so --address needs the secret again.
A webhook keeps its URL unless the new secret or --address has another URL.

  # Replace the secret
  foci destination set offsite --secret new.keys
  # Replace the secret at a prompt
  foci destination set offsite --secret -
  # Let only administrators use the destination
  foci destination set thumbs --allow-user "" --allow-bucket ""`,
		Args: destinationArgs(1, 1),
	}
	flags.add(c)
	c.Flags().StringVar(&flags.given.Address, "address", "", "new address")
	return a.RemoteCommand(c, func(c *cobra.Command, r *command.Remote, args []string) error {
		if !flags.anyGiven(c) {
			return command.Usagef("no setting was given; foci destination set --help lists the flags")
		}
		if err := flags.readCA(a); err != nil {
			return err
		}
		return r.Session(c.Context(), a, func(s *client.Session) error {
			return flags.update(c, a, destination.NewStore(s), args[0])
		})
	})
}

func destinationRemove(a *command.App) *cobra.Command {
	c := &cobra.Command{
		Use:   "rm NAME",
		Short: "Remove a destination",
		Long: `Remove a destination and its secret. The data at the destination stays. The command fails while a
job, such as a mirror or a backup schedule, uses the destination.

  # Remove the destination old
  foci destination rm old`,
		Args: destinationArgs(1, 1),
	}
	return a.SessionCommand(c, func(c *cobra.Command, s *client.Session, args []string) error {
		store := destination.NewStore(s)
		if _, err := store.Get(c.Context(), args[0]); err != nil && foci.KindOf(err) != foci.Corrupt {
			return err
		}
		users, err := jobsByDestination(c.Context(), s)
		if err != nil {
			return err
		}
		if names := users[args[0]]; len(names) > 0 {
			return &foci.Error{
				Kind: foci.PreconditionFailed, Where: "destination " + args[0], Msg: "the destination is in use by " + strings.Join(names, ", "),
				Fix: "first remove the mirrors with foci mirror rm, and the rules with foci notify rm",
			}
		}
		return store.Remove(c.Context(), args[0])
	})
}

// jobsByDestination returns the names of the jobs that use each destination.
func jobsByDestination(ctx context.Context, s *client.Session) (map[string][]string, error) {
	all, err := job.Store{Session: s}.List(ctx)
	names := map[string][]string{}
	for _, j := range all {
		names[j.Destination] = append(names[j.Destination], j.Name)
	}
	return names, err
}
