package bucketcmd

import (
	"cmp"
	"time"

	"github.com/spf13/cobra"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/client"
	"github.com/foci-store/foci/internal/base/display"
	"github.com/foci-store/foci/internal/cli/command"
	"github.com/foci-store/foci/internal/cli/timearg"
	"github.com/foci-store/foci/internal/identity/account"
	"github.com/foci-store/foci/internal/protocol/remedy"
	"github.com/foci-store/foci/internal/protocol/rights"
	"github.com/foci-store/foci/internal/s3/delivery"
	"github.com/foci-store/foci/internal/transport/auth"
)

func accessKeyCommand(a *command.App) *cobra.Command {
	return command.Group(&cobra.Command{
		Use:   "access-key",
		Short: "Manage the named S3 keys of applications",
		Long: `A user can have several named keys, one for each application. A key can have narrower rights than its
user and an expiry, and you can remove it without affecting the user's other keys.

These commands need an administrator credential. Users can manage their own keys in the console.

  # Give the user alice a key that can only read one bucket
  foci access-key add alice gallery --rights photos=r
  # See when each key was last used
  foci access-key ls`,
	}, accessKeyAdd(a), accessKeyList(a), accessKeySwitch(a, true), accessKeySwitch(a, false), accessKeyRemove(a), accessKeyDerive(a))
}

// checkedArgs checks the number of arguments with the count function, and the first arguments with the given functions.
func checkedArgs(count cobra.PositionalArgs, checks ...func(string) error) cobra.PositionalArgs {
	return func(c *cobra.Command, args []string) error {
		err := command.UsageArgs(count)(c, args)
		for i, check := range checks[:min(len(checks), len(args))] {
			err = cmp.Or(err, command.Usage(check(args[i])))
		}
		return err
	}
}

// keyFlags holds the flags of foci access-key add.
type keyFlags struct {
	rights, expires, accessKey string
	policies                   []string
}

// spec returns the key that the flags describe. It refuses empty values, which an unset shell variable produces.
func (f *keyFlags) spec(c *cobra.Command, name string, now time.Time) (k account.KeySpec, err error) {
	if c.Flags().Changed("policy") && len(f.policies) == 0 {
		return k, command.Usagef("--policy is empty: give it a value, or leave it out")
	}
	for _, name := range f.policies {
		if err := account.CheckPolicyName(name); err != nil {
			return k, command.Usage(err)
		}
	}
	k.Name, k.Policies, k.AccessKey = name, f.policies, f.accessKey
	if c.Flags().Changed("access-key") && f.accessKey == "" {
		return k, command.Usagef("--access-key is empty: give it a value, or leave it out")
	}
	if c.Flags().Changed("rights") {
		if f.rights == "" {
			return k, command.Usagef("--rights is empty: give it a value, or leave it out for the rights of the user")
		}
		limit, err := rights.Parse(f.rights)
		if err != nil {
			return k, command.Usage(err)
		}
		k.Limit = &limit
	}
	if c.Flags().Changed("expires") {
		if d, err := display.ParseDuration(f.expires); err == nil {
			k.Expires = now.Add(d).Truncate(time.Second)
		} else if k.Expires, err = timearg.Parse(f.expires, now); err != nil {
			return k, command.Usagef("--expires %q: want a duration such as 12h or 365d, or a time such as 2030-06-30", foci.Clip(f.expires))
		}
		if k.Expires.IsZero() { // The zero time would stand for no expiry.
			return k, command.Usagef("--expires %s is in the past", f.expires)
		}
	}
	return k, command.Usage(k.Check(now))
}

func accessKeyAdd(a *command.App) *cobra.Command {
	var secret secretFlag
	var flags keyFlags
	c := &cobra.Command{
		Use:   "add USER NAME",
		Short: "Add a named key and print its key pair",
		Long: `Give a user a named key, and print its key pair. The secret key is not shown again.

The key never has more rights than the user has at the time of a request, and never has the admin
right. --rights narrows the key further, and also limits what bucket policies and ACLs grant to it.
With --policy, the key can do only what both its user and the policy allow. A key with --rights,
--policy or an expiry can create a bucket, but cannot remove one or weaken its settings.

--access-key and --secret let an application keep the key pair that it has. No user and no other key
may have that access key.

  # Add a key with the rights of the user
  foci access-key add alice laptop
  # Add a key that can use one bucket for 90 days
  foci access-key add alice backup --rights backups=rw --expires 90d
  # Add a key with an existing key pair
  foci access-key add alice shop --access-key SHOP7KEY2EXAMPLE --secret - <former-secret`,
		Args: checkedArgs(cobra.ExactArgs(2), account.CheckName, account.CheckKeyName),
	}
	c.Flags().StringVar(&flags.rights, "rights", "", "upper limit of the key's rights (default: the rights of the user)")
	c.Flags().StringVar(&flags.expires, "expires", "", "duration such as 30d, or time, after which the key stops working (default: never)")
	c.Flags().StringVar(&flags.accessKey, "access-key", "", "access key of the key (default: key~~USER~~NAME)")
	c.Flags().StringSliceVar(&flags.policies, "policy", nil, "identity policies that narrow the key, separated by commas")
	secret.add(c)
	return a.RemoteCommand(c, func(c *cobra.Command, r *command.Remote, args []string) error {
		k, err := flags.spec(c, args[1], time.Now())
		if err != nil {
			return err
		}
		text, err := secret.read(a)
		if err != nil {
			return err
		}
		return r.Session(c.Context(), a, func(s *client.Session) error {
			users := account.Users{Session: s}
			user, err := users.Find(c.Context(), args[0])
			if err != nil {
				return err
			}
			pair, err := users.AddKey(c.Context(), user.Name, k, text)
			if err != nil {
				return err
			}
			hasPolicies := len(user.Policies)+len(user.Groups) > 0 // A policy may grant access that the rights do not include.
			if has, err := rights.Parse(user.Rights); err == nil && !hasPolicies && k.Limit != nil && !has.Covers(*k.Limit) {
				a.Message("user %s has only the rights %q, so the key gets its further rights only if a bucket policy or an ACL grants them", user.Name, user.Rights)
			}
			return printPair(a, pair)
		})
	})
}

// keyLine is the output of foci access-key ls --json for one key.
type keyLine struct {
	User      string    `json:"user"`
	Person    string    `json:"person,omitempty"` // Person and Subject describe an owner from an OpenID provider.
	Subject   string    `json:"subject,omitempty"`
	Name      string    `json:"name"`
	AccessKey string    `json:"access_key"`
	Rights    *string   `json:"rights,omitempty"` // Rights is absent if the key has the rights of its owner.
	Created   time.Time `json:"created"`
	Expires   time.Time `json:"expires,omitzero"`
	Expired   bool      `json:"expired"`
	Revoked   bool      `json:"revoked,omitempty"` // Revoked is [account.Key.Revoked].
	LastUsed  time.Time `json:"last_used,omitzero"`
	Policies  []string  `json:"policies,omitempty"`
	Disabled  bool      `json:"disabled,omitempty"`
}

func newKeyLine(k *account.Key, now time.Time) keyLine {
	l := keyLine{k.User, k.Person, k.Subject, k.Name, k.AccessKey, nil, k.Created, k.Expires, !k.Expires.IsZero() && !k.Expires.After(now), k.Revoked, k.LastUsed, k.Policies, k.Disabled}
	if k.Limit != nil {
		l.Rights = new(k.Limit.String())
	}
	return l
}

func (l *keyLine) row() []string {
	user, limit, expires, used := l.User, "all of the user's", "never", "never"
	if l.Person != "" {
		user += " (" + l.Person + ")"
	}
	if l.Rights != nil {
		limit = cmp.Or(*l.Rights, "-")
	}
	if len(l.Policies) > 0 {
		limit += ", within policy " + listOrDash(l.Policies)
	}
	switch {
	case l.Expired:
		expires = "expired"
	case l.Revoked:
		expires = "revoked"
	case l.Disabled:
		expires = "disabled"
	case !l.Expires.IsZero():
		expires = command.FormatTime(l.Expires)
	}
	if !l.LastUsed.IsZero() {
		used = command.FormatTime(l.LastUsed)
	}
	return []string{user, l.Name, limit, expires, used, l.AccessKey}
}

func accessKeyList(a *command.App) *cobra.Command {
	c := &cobra.Command{
		Use:   "ls [USER]",
		Short: "List named keys and their last use",
		Long: `List the named keys of one user, or of all users and OpenID people. The time of the last use can be up
to five minutes out of date.

  # List all keys
  foci access-key ls
  # Print one JSON object for each key of a user
  foci access-key ls alice --json`,
		Args: checkedArgs(cobra.MaximumNArgs(1), auth.CheckClientName),
	}
	return a.SessionCommand(c, func(c *cobra.Command, s *client.Session, args []string) (err error) {
		var keys []account.Key
		if users := (account.Users{Session: s}); len(args) == 0 {
			keys, err = users.AllKeys(c.Context())
		} else {
			keys, err = users.Keys(c.Context(), args[0])
		}
		if err != nil {
			return err
		}
		var rows [][]string
		for i := range keys {
			l := newKeyLine(&keys[i], time.Now())
			rows = a.List(rows, l, l.row())
		}
		return a.Table("USER NAME RIGHTS EXPIRES LAST-USED ~ACCESS-KEY", rows)
	})
}

// accessKeySwitch returns the command that disables a key, or the command that enables a key.
func accessKeySwitch(a *command.App, disables bool) *cobra.Command {
	c := &cobra.Command{
		Use:   "enable USER NAME",
		Short: "Let a disabled key work again",
		Long: `Enable a key that foci access-key disable has suspended.

  # Let the key backup of the user alice work again
  foci access-key enable alice backup`,
	}
	if disables {
		c = &cobra.Command{
			Use:   "disable USER NAME",
			Short: "Suspend a named key",
			Long: `Suspend a named key, and keep its secret. The key and its temporary credentials are rejected within two
seconds, and work again after foci access-key enable. If the key has leaked, remove it instead.

  # Suspend the key backup of the user alice
  foci access-key disable alice backup`,
		}
	}
	c.Args = checkedArgs(cobra.ExactArgs(2), auth.CheckClientName, account.CheckKeyName)
	return a.SessionCommand(c, func(c *cobra.Command, s *client.Session, args []string) error {
		return account.Users{Session: s}.SetKeyDisabled(c.Context(), args[0], args[1], disables)
	})
}

func accessKeyRemove(a *command.App) *cobra.Command {
	var removeRules bool
	c := &cobra.Command{
		Use:   "rm USER NAME",
		Short: "Remove a named key",
		Long: `Remove a named key. The key and its temporary credentials are rejected within two seconds.

The command lists the notification rules and access logs that the key has set. They continue with
the user's rights, unless you give --remove-rules.

  # Remove the key backup of the user alice
  foci access-key rm alice backup
  # Remove a stolen key, and the rules and logs that it has set
  foci access-key rm alice backup --remove-rules`,
		Args: checkedArgs(cobra.ExactArgs(2), auth.CheckClientName, account.CheckKeyName),
	}
	c.Flags().BoolVar(&removeRules, "remove-rules", false, "also remove the notification rules and access logs that the key has set")
	return a.SessionCommand(c, func(c *cobra.Command, s *client.Session, args []string) error {
		all, err := delivery.RemoveKey(c.Context(), s, args[0], args[1], removeRules)
		reportDeliveries(a, all, removeRules && err == nil)
		return err
	})
}

// reportDeliveries lists the notification rules and access logs of keys that have ended.
func reportDeliveries(a *command.App, all []delivery.Delivery, areRemoved bool) {
	for _, d := range all {
		switch {
		case areRemoved:
			a.Message("removed %v", d)
		case d.Rule == "":
			a.Message("%v, continues; if a thief has set it, run foci bucket logging %s --off", d, d.Bucket)
		default:
			a.Message("%v, continues; if a thief has set it, run %s", d, remedy.Run("foci notify rm %s %s", d.Bucket, remedy.Word(d.Rule)))
		}
	}
}
