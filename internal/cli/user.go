package cli

import (
	"errors"
	"strconv"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/foci-store/foci/client"
	"github.com/foci-store/foci/internal/protocol/rights"
	"github.com/foci-store/foci/internal/s3/account"
	"github.com/foci-store/foci/internal/transport/auth"
)

func userCommand(a *app) *cobra.Command {
	c := &cobra.Command{
		Use:   "user",
		Short: "Add, list and remove the users of S3, and change their secrets",
		Long: `Users of S3 are kept in the cluster. Their access keys are their names. Every node that serves S3 knows within
a second what is changed here.

The cluster keeps the secrets sealed: they are shown once, when they are made. These commands need the credential of an
administrator, which foci up makes as admin.credential in its --dir. foci credential --s3 derives key pairs from
the cluster key, without a record; those of a name that was given to a user are refused.

  foci user add alice --credential admin.credential
  foci user key alice`,
		Args: usageArgs(cobra.NoArgs),
		RunE: func(c *cobra.Command, _ []string) error { return c.Help() },
	}
	c.AddCommand(userAdd(a), userKey(a), userList(a), userRemove(a))
	return c
}

// userArg wants the name of one user.
func userArg(c *cobra.Command, args []string) error {
	if err := usageArgs(cobra.ExactArgs(1))(c, args); err != nil {
		return err
	}
	return usage(auth.CheckName(args[0]))
}

// secretFlag is the flag for a secret that the caller brings.
type secretFlag struct{ file string }

func (f *secretFlag) add(c *cobra.Command) {
	c.Flags().StringVar(&f.file, "secret", "", "file with the secret key, - for standard input (default: a new one is drawn)")
}

// maxSecretFile bounds what is read of such a file.
const maxSecretFile = 4 << 10

// read returns the secret. It is never an argument: other users of the machine see those.
func (f *secretFlag) read(a *app) (string, error) {
	if f.file == "" {
		return account.NewSecret(), nil
	}
	text, err := a.readText(f.file, maxSecretFile)
	if err != nil {
		return "", usage(err)
	}
	secret := strings.TrimSpace(string(text)) // a valid secret contains no white space
	return secret, usage(account.CheckSecret(secret))
}

func (a *app) printPair(p account.Pair) error {
	return a.print(p, func() error {
		return errors.Join(a.line("access_key %s", p.AccessKey), a.line("secret_key %s", p.SecretKey))
	})
}

func userAdd(a *app) *cobra.Command {
	var r remoteFlags
	var secret secretFlag
	var text string
	c := &cobra.Command{
		Use:   "add NAME",
		Short: "Add a user and print its key pair",
		Long: `Add a user, and print the key pair with which it signs its requests. The secret is not shown again.

--rights are *=OPS on all buckets and BUCKET=OPS on one, with OPS r, w or rw. With "" the user may do only what the policies
and ACLs of buckets allow.

Policies and ACLs identify users by name. A user with the name of a removed user inherits the access that buckets still
grant to that name, and the command prints a warning.

  foci user add alice
  foci user add reader --rights photos=r,music=r
  foci user add moved --secret - <former-secret`,
		Args: userArg,
	}
	c.RunE = func(c *cobra.Command, args []string) error {
		may, err := rights.Parse(text)
		if err != nil {
			return usage(err)
		}
		pair := account.Pair{AccessKey: args[0]}
		if pair.SecretKey, err = secret.read(a); err != nil {
			return err
		}
		return r.session(c.Context(), a, func(s *client.Session) error {
			users := account.Users{Session: s}
			inherited, err := users.LeftGrants(c.Context(), pair.AccessKey)
			if err != nil {
				return err
			}
			if err := users.Add(c.Context(), pair.AccessKey, may, pair.SecretKey); err != nil {
				return err
			}
			for _, grant := range inherited {
				a.message("user %s inherits access from %s; remove that grant if it was meant only for the removed user", pair.AccessKey, grant)
			}
			return a.printPair(pair)
		})
	}
	c.Flags().StringVar(&text, "rights", rights.Data().String(), "rights of the user")
	secret.add(c)
	r.add(a, c)
	return c
}

func userKey(a *app) *cobra.Command {
	var r remoteFlags
	var secret secretFlag
	only := false
	c := &cobra.Command{
		Use:   "key NAME",
		Short: "Give a user a new secret",
		Long: `Give a user a new secret, and print the key pair. The secret before it stays valid until the next one is made, so that
programs can be changed one after the other. With --only it is refused within a second.

  foci user key alice
  foci user key alice --only`,
		Args: userArg,
	}
	c.RunE = func(c *cobra.Command, args []string) error {
		pair := account.Pair{AccessKey: args[0]}
		var err error
		if pair.SecretKey, err = secret.read(a); err != nil {
			return err
		}
		return r.session(c.Context(), a, func(s *client.Session) error {
			if err := (account.Users{Session: s}).Renew(c.Context(), pair.AccessKey, pair.SecretKey, only); err != nil {
				return err
			}
			return a.printPair(pair)
		})
	}
	c.Flags().BoolVar(&only, "only", false, "no other secret stays valid")
	secret.add(c)
	r.add(a, c)
	return c
}

// userLine is what user ls prints of a user with --json.
type userLine struct {
	Name    string    `json:"name"`
	Rights  string    `json:"rights"`
	Secrets int       `json:"secrets"` // that are valid
	Renewed time.Time `json:"renewed"` // when the newest was made
}

func userList(a *app) *cobra.Command {
	var r remoteFlags
	c := &cobra.Command{
		Use:   "ls",
		Short: "List the users of S3",
		Long: `List the users of S3, their rights, how many secrets of each are valid, and when the newest was made.

  foci user ls
  foci user ls --json`,
		Args: usageArgs(cobra.NoArgs),
	}
	c.RunE = func(c *cobra.Command, _ []string) error {
		return r.session(c.Context(), a, func(s *client.Session) error {
			var rows [][]string
			for u, err := range (account.Users{Session: s}).All(c.Context()) {
				if err != nil {
					return err
				}
				l := userLine{u.Name, u.Rights, len(u.Secrets), u.Secrets[0].Made}
				if a.json {
					if err := a.print(l, nil); err != nil {
						return err
					}
					continue
				}
				shown := l.Rights
				if shown == "" {
					shown = "-"
				}
				rows = append(rows, []string{l.Name, shown, strconv.Itoa(l.Secrets), formatTime(l.Renewed)})
			}
			if a.json {
				return nil
			}
			return a.table("NAME RIGHTS SECRETS RENEWED", rows)
		})
	}
	r.add(a, c)
	return c
}

func userRemove(a *app) *cobra.Command {
	var r remoteFlags
	c := &cobra.Command{
		Use:   "rm NAME",
		Short: "Remove a user of S3",
		Long: `Remove a user. Its requests are refused within a second; what it has stored stays.

  foci user rm alice`,
		Args: userArg,
	}
	c.RunE = func(c *cobra.Command, args []string) error {
		return r.session(c.Context(), a, func(s *client.Session) error {
			return (account.Users{Session: s}).Remove(c.Context(), args[0])
		})
	}
	r.add(a, c)
	return c
}
