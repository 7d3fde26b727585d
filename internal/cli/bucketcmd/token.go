package bucketcmd

import (
	"time"

	"github.com/spf13/cobra"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/client"
	"github.com/foci-store/foci/internal/base/display"
	"github.com/foci-store/foci/internal/cli/command"
	"github.com/foci-store/foci/internal/cli/timearg"
	"github.com/foci-store/foci/internal/identity/apitoken"
)

func tokenCommand(a *command.App) *cobra.Command {
	return command.Group(&cobra.Command{
		Use:   "token",
		Short: "Manage the tokens of the HTTP API for administration",
		Long: `A token lets a program manage buckets, users and policies over HTTP. Each node that has [console] in
its foci.toml serves the API under /api/v1/. The API is off until you add the first token.

These commands need an administrator credential. The API and the console cannot manage tokens.

  # Add a token with the rights of an administrator
  foci token add terraform
  # Revoke the token
  foci token rm terraform`,
	}, tokenAdd(a), tokenList(a), tokenRemove(a))
}

// tokenLine is the output of foci token add --json and foci token ls --json for one token.
type tokenLine struct {
	Name      string    `json:"name"`
	Token     string    `json:"token,omitempty"` // Token is the secret, which only foci token add prints.
	Principal string    `json:"principal"`
	ReadOnly  bool      `json:"read_only"`
	Created   time.Time `json:"created"`
	Expires   time.Time `json:"expires"`
	Expired   bool      `json:"expired"`
}

func newTokenLine(t *apitoken.Token, secret string) tokenLine {
	return tokenLine{t.Name, secret, string(t.Principal()), t.ReadOnly, t.Created, t.Expires, t.Expired(time.Now())}
}

func (l *tokenLine) row() []string {
	access, expires := "admin", command.FormatTime(l.Expires)
	if l.ReadOnly {
		access = "read-only"
	}
	if l.Expired {
		expires = "expired"
	}
	return []string{l.Name, access, command.FormatTime(l.Created), expires, l.Principal}
}

// tokenExpiry parses the value of --expires.
func tokenExpiry(text string, now time.Time) (expires time.Time, err error) {
	if d, err := display.ParseDuration(text); err == nil {
		expires = now.Add(d).Truncate(time.Second)
	} else if expires, err = timearg.Parse(text, now); err != nil {
		return expires, command.Usagef("--expires %q: want a duration such as 12h or 365d, or a time such as 2030-06-30", foci.Clip(text))
	}
	if !expires.After(now) {
		return expires, command.Usagef("--expires %s is in the past", text)
	}
	return expires, nil
}

func tokenAdd(a *command.App) *cobra.Command {
	var readOnly bool
	var lifetime string
	c := &cobra.Command{
		Use:   "add NAME",
		Short: "Add a token and print it",
		Long: `Add a token, and print it. The cluster stores only a hash, so the token is not shown again.

Without --read-only, the token has full administrator access: it can create users and keys, and can
reach every object with them. A read-only token can read settings, status and usage, but not secrets
or objects.

  # Add a token, and keep it in a variable
  TOKEN=$(foci token add terraform)
  # Add a read-only token that expires after one year
  foci token add billing --read-only --expires 365d`,
		Args: checkedArgs(cobra.ExactArgs(1), apitoken.CheckName),
	}
	c.Flags().BoolVar(&readOnly, "read-only", false, "allow only GET requests")
	c.Flags().StringVar(&lifetime, "expires", "90d", "when the token expires: a duration such as 30d, or a time")
	return a.RemoteCommand(c, func(c *cobra.Command, r *command.Remote, args []string) error {
		expires, err := tokenExpiry(lifetime, time.Now())
		if err != nil {
			return err
		}
		return r.Session(c.Context(), a, func(s *client.Session) error {
			t, secret, err := apitoken.Store{Session: s}.Add(c.Context(), args[0], readOnly, expires)
			if err != nil {
				return err
			}
			return a.Print(newTokenLine(&t, secret), func() error {
				err := a.Line("%s", secret)
				a.Message("the token expires at %s, and is not shown again", command.FormatTime(t.Expires))
				a.Message(`try it on a node that serves the console: curl -H "Authorization: Bearer $TOKEN" http://localhost:9001/api/v1/status`)
				return err
			})
		})
	})
}

func tokenList(a *command.App) *cobra.Command {
	c := &cobra.Command{
		Use:   "ls",
		Short: "List the tokens",
		Long: `List the tokens, including the expired ones. The principal identifies a token in the audit log and for
foci revocation.

  # List all tokens
  foci token ls`,
	}
	return a.SessionCommand(c, func(c *cobra.Command, s *client.Session, _ []string) error {
		set, err := apitoken.Store{Session: s}.Load(c.Context())
		if err != nil {
			return err
		}
		var rows [][]string
		for i := 0; set != nil && i < len(set.Tokens); i++ {
			l := newTokenLine(&set.Tokens[i], "")
			rows = a.List(rows, l, l.row())
		}
		return a.Table("NAME ACCESS CREATED EXPIRES ~PRINCIPAL", rows)
	})
}

func tokenRemove(a *command.App) *cobra.Command {
	c := &cobra.Command{
		Use:   "rm NAME",
		Short: "Revoke a token",
		Long: `Revoke a token. Every node rejects the token and cancels its running requests within seconds. A
change that has already begun is completed. The users and keys that the token has created remain.

  # Revoke the token billing
  foci token rm billing`,
		Args: checkedArgs(cobra.ExactArgs(1), apitoken.CheckName),
	}
	return a.SessionCommand(c, func(c *cobra.Command, s *client.Session, args []string) error {
		return apitoken.Store{Session: s}.Remove(c.Context(), args[0])
	})
}
