package access

import (
	"slices"
	"strings"

	"github.com/foci-store/foci/internal/identity/account"
	"github.com/foci-store/foci/internal/protocol/rights"
	"github.com/foci-store/foci/internal/s3proto/iam"
)

// VisiblePatterns returns patterns that match every [Visible] bucket with the given prefix. A pattern is a name, or a
// prefix followed by "*". The patterns only narrow a search: they can also match hidden buckets.
func VisiblePatterns(client *account.Client, prefix string) []string {
	r := visibilityRequest(client)
	patterns := slices.Concat(patternsOf(client.Rights), client.Policies.BucketPatterns(r))
	if client.Limit != nil {
		patterns = intersect(patterns, patternsOf(*client.Limit))
	}
	if len(client.KeyPolicies) > 0 {
		patterns = intersect(patterns, client.KeyPolicies.BucketPatterns(r))
	}
	return intersect(patterns, []string{prefix + "*"})
}

// visibilityRequest returns a request that has only the client's name and claims.
func visibilityRequest(client *account.Client) *iam.Request {
	return &iam.Request{Claims: client.Claims, Value: func(key string) (string, bool) {
		name := map[string]string{"aws:username": client.Identity.User, iam.UserID: client.Identity.Owner()}[key]
		return name, name != ""
	}}
}

func patternsOf(r rights.Rights) []string {
	if r.Allows(rights.Read, "") || r.Allows(rights.Write, "") {
		return []string{"*"}
	}
	return r.Named()
}

// intersect returns patterns for the names that both lists match. Two patterns overlap only if one includes the other.
func intersect(a, b []string) []string { return append(included(a, b), included(b, a)...) }

// included returns the patterns that are completely covered by at least one of the outer patterns.
func included(patterns, outer []string) []string {
	return slices.DeleteFunc(slices.Clone(patterns), func(p string) bool {
		return !slices.ContainsFunc(outer, func(o string) bool {
			prefix, isPrefix := strings.CutSuffix(o, "*")
			return p == o || isPrefix && strings.HasPrefix(p, prefix)
		})
	})
}

// MayCreateAll reports whether a client's rights or identity policies let it create every bucket whose name begins with a prefix.
func MayCreateAll(client *account.Client, prefix string) bool {
	r, all := visibilityRequest(client), iam.Target{Action: iam.Action("CreateBucket", false), Resource: prefix, AllBuckets: true}
	allows := func(policies iam.Attachments, hasRight bool) bool {
		_, mayDeny := policies.MayDeny(r, all)
		return !mayDeny && (hasRight || policies.AllowsAll(r, all))
	}
	return client.Within(rights.Write, "") && allows(client.Policies, client.Rights.Allows(rights.Write, "")) && allows(client.KeyPolicies, len(client.KeyPolicies) == 0)
}
