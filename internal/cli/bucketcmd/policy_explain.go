package bucketcmd

import (
	"errors"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/foci-store/foci/client"
	"github.com/foci-store/foci/internal/buckets/catalog"
	"github.com/foci-store/foci/internal/cli/command"
	"github.com/foci-store/foci/internal/identity/account"
	"github.com/foci-store/foci/internal/s3/access"
)

// addExplainFlags adds the flags of foci policy explain.
func addExplainFlags(c *cobra.Command, q *access.Question) {
	flags := c.Flags()
	flags.StringVar(&q.User, "user", "", "user who sends the request")
	flags.StringVar(&q.KeyName, "key-name", "", "name of the user's named key that signs the request")
	flags.StringSliceVar(&q.Roles, "role", nil, "role that the user assumes; without --user, the roles of a person, separated by commas")
	flags.StringArrayVar(&q.Claims, "claim", nil, "policy claim of the person, as NAME=VALUE; can be repeated")
	flags.StringArrayVar(&q.Tags, "tag", nil, "tag that the request sets, as NAME=VALUE; can be repeated")
	flags.StringVar(&q.Version, "version-id", "", "version that the request names")
	flags.StringVar(&q.Delimiter, "delimiter", "/", "delimiter of a listing, or empty for a recursive listing")
	flags.StringVar(&q.Address, "source-ip", "", "address of the client (default: unknown)")
	flags.BoolVar(&q.PlainHTTP, "plain-http", false, "assume that the client does not use TLS")
}

func policyExplain(a *command.App) *cobra.Command {
	var question access.Question
	c := &cobra.Command{
		Use:   "explain ACTION [BUCKET[/KEY]]",
		Short: "Show whether a request is allowed, and why",
		Long: `Decide a request as the S3 gateway does, and print the right or the statement that decides it. ACTION is
an action such as s3:ListBucket, or an operation such as ListObjectsV2. For a listing, KEY is the prefix.
The exit status is 0 for both results.

  # Check whether a user may read an object
  foci policy explain GetObject home/ann/notes.txt --user ann
  # Check whether a person from an OpenID provider may list a folder
  foci policy explain s3:ListBucket home/ann/ --role staff --claim preferred_username=ann`,
	}
	addExplainFlags(c, &question)
	return a.RemoteCommand(c, func(c *cobra.Command, r *command.Remote, args []string) error {
		question.Action, question.Resource = args[0], strings.Join(args[1:], "")
		subject, q, err := question.Parse()
		if err != nil {
			return command.Usage(err)
		}
		return r.Session(c.Context(), a, func(s *client.Session) error {
			authorizer := access.Authorizer{Catalog: catalog.New(s, time.Now), Now: time.Now}
			e, err := authorizer.ExplainFor(c.Context(), account.Users{Session: s}, subject, q)
			if err != nil {
				return err
			}
			return a.Print(e, func() error {
				result := "denied"
				if e.Allowed {
					result = "allowed"
				}
				return errors.Join(a.Line("%s: %s", result, strings.TrimSuffix(e.Action+" on "+e.Resource, " on ")), a.Line("cause: %s", e.Reason))
			})
		})
	})
}
