package bucketcmd

import (
	"context"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/foci-store/foci/client"
	"github.com/foci-store/foci/internal/buckets/catalog"
	"github.com/foci-store/foci/internal/cli/command"
	"github.com/foci-store/foci/internal/identity/account"
	"github.com/foci-store/foci/internal/protocol/reserved"
	"github.com/foci-store/foci/internal/s3proto/iam"
)

// policyWarning is a line of foci policy check --json.
type policyWarning struct {
	Kind    string `json:"kind"` // Kind is "policy" for an identity policy, and "bucket" for the policy of a bucket.
	Name    string `json:"name"`
	Line    int    `json:"line"`
	Column  int    `json:"column"`
	Warning string `json:"warning"`
}

func policyCheck(a *command.App) *cobra.Command {
	c := &cobra.Command{
		Use:   "check",
		Short: "Print the warnings about all stored policies",
		Long: `Check every identity policy and every bucket policy for a Deny that misses versions, and for parts that
can match no request. S3 has no way to return such a warning to a client that puts a bucket policy.
The exit status is 1 if there is a warning.

  # Check all policies
  foci policy check`,
	}
	return a.SessionCommand(c, func(c *cobra.Command, s *client.Session, _ []string) error {
		all, err := policyWarnings(c.Context(), s)
		if err != nil {
			return err
		}
		if len(all) == 0 {
			a.Message("no warnings")
			return nil
		}
		for _, w := range all {
			err := a.Print(w, func() error {
				return a.Line("%s %s: line %d, column %d: %s", w.Kind, w.Name, w.Line, w.Column, w.Warning)
			})
			if err != nil {
				return err
			}
		}
		return command.Exit(command.StatusFailed)
	})
}

// policyWarnings returns the warnings about the identity policies, and then those about the bucket policies.
func policyWarnings(ctx context.Context, s *client.Session) (all []policyWarning, err error) {
	add := func(kind, name string, problems []iam.Problem) {
		for _, p := range problems {
			all = append(all, policyWarning{kind, name, p.Line, p.Column, p.Msg})
		}
	}
	policies, err := account.Policies{Session: s}.All(ctx)
	if err != nil {
		return nil, err
	}
	for _, p := range policies {
		_, warnings, err := iam.ParseIdentityPolicy([]byte(p.Text))
		if err != nil {
			warnings = []iam.Problem{{Line: 1, Column: 1, Msg: "the policy is damaged or has an unsupported element: store it again with foci policy set"}}
		}
		add("policy", p.Name, warnings)
	}
	buckets := catalog.New(s, time.Now)
	for item, err := range s.List(ctx, reserved.Bucket, client.ListOptions{Prefix: reserved.Policy}) {
		if err != nil {
			return nil, err
		}
		bucket := strings.TrimPrefix(item.Key, reserved.Policy)
		warnings, err := bucketPolicyWarnings(ctx, buckets, bucket)
		if err != nil {
			return nil, err
		}
		add("bucket", bucket, warnings)
	}
	return all, nil
}

// bucketPolicyWarnings returns the warnings about a bucket's policy, if the bucket has a policy.
func bucketPolicyWarnings(ctx context.Context, buckets *catalog.Catalog, bucket string) ([]iam.Problem, error) {
	text, err := buckets.Read(ctx, bucket, catalog.Policy)
	if err != nil || text == nil {
		return nil, err
	}
	inForce, err := buckets.Policy(ctx, bucket)
	if err != nil {
		return nil, err
	}
	warnings := iam.BucketPolicyWarnings(bucket, text)
	// A valid text can have elements that were unsupported when the text was stored. Those elements stay inactive.
	if _, invalid := iam.ParsePolicy(bucket, text); invalid == nil && inForce.Degraded() {
		const msg = "the policy may deny more or allow less than it says, because an earlier release has stored it: review the policy, and put it again"
		warnings = slices.Insert(warnings, 0, iam.Problem{Line: 1, Column: 1, Msg: msg})
	}
	return warnings, nil
}
