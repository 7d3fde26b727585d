package bucketcmd

import (
	"context"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/client"
	"github.com/foci-store/foci/internal/cli/change"
	"github.com/foci-store/foci/internal/cli/command"
	"github.com/foci-store/foci/internal/identity/account"
	"github.com/foci-store/foci/internal/operate/declare"
	"github.com/foci-store/foci/internal/s3proto/iam"
)

func policyCommand(a *command.App) *cobra.Command {
	return command.Group(&cobra.Command{
		Use:   "policy",
		Short: "Manage identity policies, and explain decisions",
		Long: `An identity policy is a document in the JSON format of AWS. It allows or denies S3 actions to the users
and roles to which it is attached, and can narrow a named key. The policies read-only, write-data and
backup are built in. Policies do not apply to native credentials.

These commands need an administrator credential.

  # Store a policy
  foci policy add private-folder private-folder.json
  # Attach it to a user
  foci policy attach private-folder --user ann
  # Check the result
  foci policy explain GetObject home/ann/notes.txt --user ann`,
	}, policyStore(a, false), policyStore(a, true), policyList(a), policyShow(a), policyAttach(a, true), policyAttach(a, false), policyExplain(a), policyCheck(a), policyRemove(a))
}

var policyArg = checkedArgs(cobra.ExactArgs(1), account.CheckPolicyName)

// policyStore returns the command foci policy add or foci policy set.
func policyStore(a *command.App, replace bool) *cobra.Command {
	action := declare.Create
	c := &cobra.Command{
		Use:   "add NAME FILE",
		Short: "Store a policy",
		Long: `Store the policy in FILE, or in standard input if FILE is -. An element that Foci cannot enforce is
refused with its line and column. These parts get a warning: an Allow of an unsupported action, an action
or a resource that can match no request, and a Deny that misses versions. To protect objects, deny both
s3:DeleteObject and s3:DeleteObjectVersion, or both s3:GetObject and s3:GetObjectVersion.

  # Store a policy
  foci policy add teams teams.json`,
		Args: checkedArgs(cobra.ExactArgs(2), account.CheckPolicyName, func(path string) error { return command.CheckLocalPath("FILE", path) }),
	}
	if replace {
		action = declare.Change
		c = &cobra.Command{
			Use:   "set NAME FILE",
			Short: "Replace the text of a policy",
			Long: `Replace a policy with the text in FILE, or in standard input if FILE is -. The change applies within two
seconds, also to existing keys, temporary credentials and logins.

  # Replace a policy
  foci policy set teams teams.json`,
			Args: c.Args,
		}
	}
	return a.RemoteCommand(c, func(c *cobra.Command, r *command.Remote, args []string) error {
		text, err := a.ReadText(args[1], 2*iam.MaxIdentityPolicy) // Leave room for CRLF line ends. The parser enforces the real limit.
		if err != nil {
			return command.Usage(err)
		}
		return change.Request{In: declare.Policies, Action: action, Name: args[0], Settings: declare.Settings{"document": string(text)}}.Run(c, a, r)
	})
}

// policyLine is the output of foci policy ls --json and show --json for one policy.
type policyLine struct {
	Name    string   `json:"name"`
	State   string   `json:"state"`
	Holders []string `json:"holders,omitempty"`
	Text    string   `json:"text,omitempty"`
}

func newPolicyLine(p *account.Policy) policyLine {
	l := policyLine{Name: p.Name, State: "stored"}
	switch {
	case p.BuiltIn:
		l.State = "built-in"
	case p.Damaged:
		l.State = "damaged"
	}
	return l
}

func policyList(a *command.App) *cobra.Command {
	c := &cobra.Command{
		Use:   "ls",
		Short: "List the policies and their holders",
		Long: `List the policies with the users, roles and keys that have them. A damaged or missing policy denies
everything to its holders.

  # Print a table
  foci policy ls`,
	}
	return a.SessionCommand(c, func(c *cobra.Command, s *client.Session, _ []string) error {
		lines, err := policyLines(c.Context(), account.Policies{Session: s})
		if err != nil {
			return err
		}
		var rows [][]string
		for _, l := range lines {
			rows = a.List(rows, l, []string{l.Name, l.State, listOrDash(l.Holders)})
		}
		return a.Table("NAME STATE ATTACHED-TO", rows)
	})
}

// policyLines describes all policies, including those that are attached but missing.
func policyLines(ctx context.Context, policies account.Policies) (lines []policyLine, err error) {
	all, err := policies.All(ctx)
	if err != nil {
		return nil, err
	}
	holders, err := policies.Holders(ctx)
	for _, p := range all {
		l := newPolicyLine(p)
		l.Holders = holders[p.Name]
		lines = append(lines, l)
		delete(holders, p.Name)
	}
	for name := range holders {
		lines = append(lines, policyLine{Name: name, State: "missing", Holders: holders[name]})
	}
	slices.SortFunc(lines, func(a, b policyLine) int { return strings.Compare(a.Name, b.Name) })
	return lines, err
}

func policyShow(a *command.App) *cobra.Command {
	c := &cobra.Command{
		Use:   "show NAME",
		Short: "Print the text of a policy",
		Long: `Print the text of a stored or built-in policy.

  # Start a policy from a built-in one
  foci policy show write-data >teams.json`,
		Args: policyArg,
	}
	return a.RemoteCommand(c, func(c *cobra.Command, r *command.Remote, args []string) error {
		return r.Session(c.Context(), a, func(s *client.Session) error {
			p, err := account.Policies{Session: s}.Get(c.Context(), args[0])
			if err != nil {
				return err
			}
			if p.Damaged {
				return &foci.Error{Kind: foci.Corrupt, Where: "policy " + p.Name, Msg: "the record is damaged", Fix: "store the policy again with foci policy set"}
			}
			l := newPolicyLine(p)
			l.Text = p.Text
			return a.Print(l, func() error {
				for line := range strings.Lines(p.Text) {
					// Replace tabs, which a.Line would escape. This is safe because JSON permits tabs only as white
					// space.
					if err := a.Line("%s", strings.ReplaceAll(strings.TrimRight(line, "\r\n"), "\t", "  ")); err != nil {
						return err
					}
				}
				return nil
			})
		})
	})
}

func policyRemove(a *command.App) *cobra.Command {
	c := &cobra.Command{
		Use:   "rm NAME",
		Short: "Remove a policy",
		Long: `Remove a policy that no user, role or key has.

  # Remove the policy teams
  foci policy rm teams`,
		Args: policyArg,
	}
	return a.SessionCommand(c, func(c *cobra.Command, s *client.Session, args []string) error {
		return account.Policies{Session: s}.Remove(c.Context(), args[0])
	})
}
