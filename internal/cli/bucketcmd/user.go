package bucketcmd

import (
	"errors"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/foci-store/foci/client"
	"github.com/foci-store/foci/internal/cli/change"
	"github.com/foci-store/foci/internal/cli/command"
	"github.com/foci-store/foci/internal/identity/account"
	"github.com/foci-store/foci/internal/operate/declare"
)

func userCommand(a *command.App) *cobra.Command {
	return command.Group(&cobra.Command{
		Use:   "user",
		Short: "Manage S3 users and their secret keys",
		Long: `S3 users are stored in the cluster. A user's access key is the user's name, which can be an e-mail
address. Changes reach every S3 gateway within a second. Secret keys are stored encrypted, and are
shown only once, when they are created.

These commands need an administrator credential, such as the admin.credential that foci up writes to
its --dir.

To give an application its own key pair with fewer rights, see foci access-key.

  # Add a user who can read and write one bucket
  foci user add alice --rights photos=rw --credential admin.credential
  # Rotate the user's secret key
  foci user rotate-secret alice`,
	}, userAdd(a), userSet(a), userSwitch(a, true), userSwitch(a, false), userKey(a), userList(a), userRemove(a))
}

// userArg accepts exactly one argument, a valid user name.
var userArg = checkedArgs(cobra.ExactArgs(1), account.CheckName)

// secretFlag is the --secret flag, with which the caller supplies a secret key.
type secretFlag struct{ file string }

func (f *secretFlag) add(c *cobra.Command) {
	c.Flags().StringVar(&f.file, "secret", "", "file with the secret key, or - for standard input (default: generate a random key)")
}

// maxSecretFile is the maximum size of the --secret file, in bytes.
const maxSecretFile = 4 << 10

// read returns the secret from the file, or a new random secret. The secret is never passed as an
// argument, because other users of the machine can see arguments.
func (f *secretFlag) read(a *command.App) (string, error) {
	if f.file == "" {
		return account.NewSecret(), nil
	}
	text, err := a.ReadText(f.file, maxSecretFile)
	if err != nil {
		return "", command.Usage(err)
	}
	secret := strings.TrimSpace(string(text)) // a valid secret contains no white space
	return secret, command.Usage(account.CheckSecret(secret))
}

func printPair(a *command.App, p account.Pair) error {
	return a.Print(p, func() error {
		return errors.Join(a.Line("access_key %s", p.AccessKey), a.Line("secret_key %s", p.SecretKey))
	})
}

func userAdd(a *command.App) *cobra.Command {
	var secret secretFlag
	c := &cobra.Command{
		Use:   "add NAME",
		Short: "Add a user and print its key pair",
		Long: `Add an S3 user and print its key pair. The secret key is not shown again.

Without --rights, --policy or --user-group, the user can do only what bucket policies and ACLs allow.

--rights is a comma-separated list. *=OPS applies to all buckets and BUCKET=OPS to one bucket, where
OPS is r, w or rw. The right admin makes the user an administrator in the console of a node.

The name of a removed user is refused, because policies, ACLs and destinations may still grant access
to that name. With --take-over, the new user gets the name and that access.

  # Add a user who can read and write all buckets
  foci user add alice --rights '*=rw'
  # Add a user who can only read two buckets
  foci user add reader --rights photos=r,music=r
  # Add a user who can do only what a policy allows
  foci user add ann --policy private-folder
  # Add a user with an existing secret key
  foci user add moved --rights photos=rw --secret - <former-secret`,
		Args: userArg,
	}
	addUserFlags(c, "rights of the user (default: none)")
	c.Flags().Bool("take-over", false, "accept the name of a removed user, with the access that is still granted to that name")
	secret.add(c)
	return a.RemoteCommand(c, func(c *cobra.Command, r *command.Remote, args []string) error {
		key, err := secret.read(a)
		if err != nil {
			return err
		}
		q := change.Request{In: declare.Users, Action: declare.Create, Name: args[0], Settings: declare.Settings{"secret": declare.Secret(key)}, RiskFlag: "take-over"}
		if err := q.Run(c, a, r); err != nil {
			return err
		}
		if !slices.ContainsFunc([]string{"rights", "policy", "user-group"}, c.Flags().Changed) {
			a.Message("user %[1]s has no rights yet; grant access with foci user set %[1]s --rights BUCKET=rw, or with foci policy attach POLICY --user %[1]s", args[0])
		}
		return printPair(a, account.Pair{AccessKey: args[0], SecretKey: key})
	})
}

// addUserFlags adds the flags that foci user add and set share.
func addUserFlags(c *cobra.Command, rightsHelp string) {
	c.Flags().String("rights", "", rightsHelp)
	c.Flags().StringSlice("user-group", nil, "user groups of the user, separated by commas")
	change.Bind(c, "rights=rights", "user-group=user_groups")
	addPolicyFlag(c, "user")
}

// changeCommand completes a command that needs only its flags and the given settings to change the resource that its
// argument names.
func changeCommand(a *command.App, c *cobra.Command, q change.Request) *cobra.Command {
	return a.RemoteCommand(c, func(c *cobra.Command, r *command.Remote, args []string) error {
		q.Name = args[0]
		return q.Run(c, a, r)
	})
}

// userLine is the output of foci user ls --json for one user.
type userLine struct {
	Name    string    `json:"name"`
	Rights  string    `json:"rights"`
	Secrets int       `json:"secrets"` // number of valid secrets
	Renewed time.Time `json:"renewed"` // creation time of the newest secret
	// PreviousUntil is the end of the previous secret's grace period. It is absent if no previous secret is valid.
	PreviousUntil time.Time `json:"previous_until,omitzero"`

	Policies []string `json:"policies,omitempty"`
	Groups   []string `json:"user_groups,omitempty"`
	Disabled bool     `json:"disabled,omitempty"`
	Held     bool     `json:"held,omitempty"` // Held reports that the user waits for foci confirm-restore.
}

func userList(a *command.App) *cobra.Command {
	c := &cobra.Command{
		Use:   "ls",
		Short: "List the S3 users",
		Long: `List the S3 users with their rights, their number of valid secret keys, and the creation time of
their newest key.

  # Print a table
  foci user ls
  # Print one JSON object per user
  foci user ls --json`,
	}
	return a.SessionCommand(c, func(c *cobra.Command, s *client.Session, _ []string) error {
		var rows [][]string
		for u, err := range (account.Users{Session: s}).All(c.Context()) {
			if err != nil {
				return err
			}
			now := time.Now()
			l := userLine{u.Name, u.Rights, len(u.ValidSecrets(now)), u.Secrets[0].Made, u.PreviousUntil(now), u.Policies, u.Groups, u.Disabled, u.Held}
			if a.PrintItem(l) {
				continue
			}
			shown := describeRights(l.Rights, l.Policies)
			if len(l.Groups) > 0 {
				shown = strings.TrimPrefix(shown+" and user group "+listOrDash(l.Groups), "- and ")
			}
			if l.Disabled {
				shown += " (disabled)"
			} else if l.Held {
				shown += " (off until foci confirm-restore)"
			}
			secrets := strconv.Itoa(l.Secrets)
			if !l.PreviousUntil.IsZero() {
				secrets += " (previous until " + command.FormatTime(l.PreviousUntil) + ")"
			}
			rows = append(rows, []string{l.Name, shown, secrets, command.FormatTime(l.Renewed)})
		}
		return a.Table("NAME RIGHTS SECRETS RENEWED", rows)
	})
}

func userRemove(a *command.App) *cobra.Command {
	c := &cobra.Command{
		Use:   "rm NAME",
		Short: "Remove an S3 user",
		Long: `Remove an S3 user. The user's secret keys, named keys, temporary credentials and console logins are
rejected within two seconds. The user is taken off all roles. Objects that the user stored are kept.
The access logs that the user has turned on end, and the command names their buckets. To use the
name again, you need foci user add --take-over.

  # Remove the user alice
  foci user rm alice`,
		Args: userArg,
	}
	return a.SessionCommand(c, func(c *cobra.Command, s *client.Session, args []string) error {
		if err := (account.Users{Session: s}).Remove(c.Context(), args[0]); err != nil {
			return err
		}
		warnOfEndedLogs(c.Context(), a, s, args[0])
		return nil
	})
}
