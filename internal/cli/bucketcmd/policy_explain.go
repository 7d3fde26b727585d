package bucketcmd

import (
	"errors"
	"net/netip"
	"net/url"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/foci-store/foci/client"
	"github.com/foci-store/foci/internal/cli/command"
	"github.com/foci-store/foci/internal/s3/access"
	"github.com/foci-store/foci/internal/s3/account"
	"github.com/foci-store/foci/internal/s3/catalog"
	"github.com/foci-store/foci/internal/s3/request"
)

// explainFlags holds the flags of foci policy explain.
type explainFlags struct {
	subject                     account.Subject
	claims, tags                []string
	version, delimiter, address string
	plainHTTP                   bool
}

func (f *explainFlags) add(c *cobra.Command) {
	flags := c.Flags()
	flags.StringVar(&f.subject.User, "user", "", "user who sends the request")
	flags.StringVar(&f.subject.Key, "key-name", "", "name of the user's named key that signs the request")
	flags.StringSliceVar(&f.subject.Roles, "role", nil, "role that the user assumes; without --user, the roles of a person, separated by commas")
	flags.StringArrayVar(&f.claims, "claim", nil, "policy claim of the person, as NAME=VALUE; can be repeated")
	flags.StringArrayVar(&f.tags, "tag", nil, "tag that the request sets, as NAME=VALUE; can be repeated")
	flags.StringVar(&f.version, "version-id", "", "version that the request names")
	flags.StringVar(&f.delimiter, "delimiter", "/", "delimiter of a listing, or empty for a recursive listing")
	flags.StringVar(&f.address, "source-ip", "", "address of the client (default: unknown)")
	flags.BoolVar(&f.plainHTTP, "plain-http", false, "assume that the client does not use TLS")
}

// query parses the arguments ACTION [BUCKET[/KEY]], and completes the subject.
func (f *explainFlags) query(args []string) (access.Query, error) {
	bucket, key, _ := strings.Cut(strings.TrimPrefix(strings.Join(args[1:], ""), "arn:aws:s3:::"), "/")
	q, err := access.NewQuery(args[0], bucket, key, f.version)
	if err != nil {
		return q, err
	}
	if q.Listing != nil && f.delimiter == "" {
		q.Listing.Del("delimiter")
	} else if q.Listing != nil {
		q.Listing.Set("delimiter", f.delimiter)
	}
	addr, err := netip.ParseAddr(f.address)
	if err != nil && f.address != "" {
		return q, errors.New("--source-ip needs an IP address, such as 10.0.0.7")
	}
	q.Origin = request.OriginAt(addr, !f.plainHTTP)
	tags, tagErr := parsePairs("--tag", f.tags)
	encoded := url.Values{}
	for name, value := range tags {
		encoded.Set(name, value)
	}
	q.Tags = encoded.Encode()
	f.subject.Claims, err = parsePairs("--claim", f.claims)
	return q, errors.Join(tagErr, err, f.subject.Check())
}

func parsePairs(flag string, pairs []string) (map[string]string, error) {
	all := map[string]string{}
	for _, pair := range pairs {
		name, value, ok := strings.Cut(pair, "=")
		if _, repeated := all[name]; !ok || repeated {
			return nil, errors.New(flag + " needs the form NAME=VALUE, once for each name")
		}
		all[name] = value
	}
	return all, nil
}

func policyExplain(a *command.App) *cobra.Command {
	var r command.Remote
	var flags explainFlags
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
		Args: command.UsageArgs(cobra.RangeArgs(1, 2)),
	}
	c.RunE = func(c *cobra.Command, args []string) error {
		q, err := flags.query(args)
		if err != nil {
			return command.Usage(err)
		}
		return r.Session(c.Context(), a, func(s *client.Session) error {
			authorizer := access.Authorizer{Catalog: catalog.New(s, time.Now), Now: time.Now}
			e, err := authorizer.ExplainFor(c.Context(), account.Users{Session: s}, flags.subject, q)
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
	}
	flags.add(c)
	r.Add(a, c)
	return c
}
