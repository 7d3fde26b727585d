package bucketcmd

import (
	"context"
	"errors"
	"time"

	"github.com/spf13/cobra"

	"github.com/foci-store/foci/client"
	"github.com/foci-store/foci/internal/cli/command"
	"github.com/foci-store/foci/internal/identity/account"
	"github.com/foci-store/foci/internal/s3/delivery"
)

func userKey(a *command.App) *cobra.Command {
	var secret secretFlag
	var grace time.Duration
	var only, revokeAll, removeRules bool
	c := &cobra.Command{
		Use:   "rotate-secret NAME",
		Short: "Rotate a user's secret key",
		Long: `Give a user a new secret key, and print the key pair. The previous key stops working after a grace
period, in which you can update your programs. The command prints the end of that period. A key
that is still in an earlier grace period stops working at once.

Temporary credentials and console logins end within two seconds of the key that requested them. The
user's named keys stay valid, unless you give --revoke-all. That flag also lists the notification
rules and access logs that use the user's rights. They continue, unless you add --remove-rules.

  # Rotate the key, and keep the previous key valid for 24 hours
  foci user rotate-secret alice
  # Rotate the key, and revoke the previous key at once
  foci user rotate-secret alice --only
  # Replace a stolen key, and remove all named keys, because the thief may have added some
  foci user rotate-secret alice --revoke-all`,
		Args: userArg,
	}
	command.DurationVar(c.Flags(), &grace, "grace", account.DefaultGrace, "time for which the previous key stays valid")
	c.Flags().BoolVar(&only, "only", false, "revoke the previous key at once")
	c.Flags().BoolVar(&revokeAll, "revoke-all", false, "revoke the previous key at once, and remove the user's named keys")
	c.Flags().BoolVar(&removeRules, "remove-rules", false, "with --revoke-all, also remove the user's notification rules and access logs")
	secret.add(c)
	return a.RemoteCommand(c, func(c *cobra.Command, r *command.Remote, args []string) error {
		switch {
		case grace < 0:
			return command.Usagef("--grace is negative: want a duration such as 12h or 7d")
		case (only || revokeAll) && c.Flags().Changed("grace"):
			return command.Usagef("--only and --revoke-all end the previous key at once, so leave out --grace")
		case removeRules && !revokeAll:
			return command.Usagef("--remove-rules is for a stolen key, so add --revoke-all")
		}
		pair := account.Pair{AccessKey: args[0]}
		var err error
		if pair.SecretKey, err = secret.read(a); err != nil {
			return err
		}
		return r.Session(c.Context(), a, func(s *client.Session) error {
			users, rotation := account.Users{Session: s}, account.Rotation{RevokeAll: revokeAll}
			if !only && !revokeAll && grace > 0 {
				rotation.PreviousEnd = time.Now().Add(grace)
			}
			if err := users.Renew(c.Context(), pair.AccessKey, pair.SecretKey, rotation); err != nil {
				return err
			}
			reportRotation(c.Context(), a, users, pair.AccessKey, rotation)
			if err := printPair(a, pair); err != nil || !revokeAll {
				return err
			}
			all, err := delivery.OfUser(c.Context(), s, pair.AccessKey)
			if removeRules {
				err = errors.Join(err, delivery.Remove(c.Context(), s, all))
			}
			reportDeliveries(a, all, removeRules && err == nil)
			return delivery.Unfinished(err)
		})
	})
}

// reportRotation says which keys still work after a rotation.
func reportRotation(ctx context.Context, a *command.App, users account.Users, name string, r account.Rotation) {
	switch {
	case r.RevokeAll:
		a.Message("the previous secret key and all named keys of %s are revoked", name)
	case !r.PreviousEnd.IsZero():
		a.Message("the previous secret key stops working at %s; if it was stolen, run foci user rotate-secret %s --revoke-all",
			command.FormatTime(r.PreviousEnd), name)
	default:
		named, _ := users.Keys(ctx, name) // An error must not hide the new secret.
		if len(named) > 0 {
			a.Message("the user still has %s; if the secret was stolen, run foci user rotate-secret %s --revoke-all",
				command.Plural(len(named), "named key"), name)
		}
	}
}
