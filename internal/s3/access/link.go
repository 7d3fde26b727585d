package access

import (
	"strings"

	"github.com/foci-store/foci/internal/buckets/objmeta"
	"github.com/foci-store/foci/internal/s3proto/iam"
)

// linkAllows reports whether an access is the download that the request's link was signed for.
func (c *Checker) linkAllows(q *access) bool {
	return c.req.Client.Link != nil && q.call == "GetObject" && q.name == c.req.Name() && q.version == c.req.Query.Get("versionId")
}

// PolicyDeniesLink reports whether the bucket's policy denies a future download of the request's object,
// given the facts that are known when the link is signed.
func (c *Checker) PolicyDeniesLink(version string, a *objmeta.Attributes) (bool, error) {
	policy, err := c.catalog.Policy(c.req.Context(), c.req.Bucket)
	if err != nil {
		return false, err
	}
	r := c.accessRequest(&access{call: "GetObject", version: version, name: c.req.Name(), object: a})
	r.Values = func(key string) ([]string, bool) {
		if tag, ok := strings.CutPrefix(key, iam.ExistingTag); ok {
			return tagValues(a.Tags, tag), false
		}
		if key == iam.AuthType {
			return []string{iam.AuthQuery}, false
		}
		return nil, true // The other keys describe the recipient's request.
	}
	return policy.Decide(r) == iam.Denied, nil
}
