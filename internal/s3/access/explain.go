package access

import (
	"context"
	"fmt"
	"slices"

	"github.com/foci-store/foci/internal/identity/account"
	"github.com/foci-store/foci/internal/protocol/rights"
	"github.com/foci-store/foci/internal/s3proto/iam"
	"github.com/foci-store/foci/internal/s3proto/s3err"
)

// Source is the kind of rule that has decided a request.
type Source string

// The sources of decisions. The values appear in the JSON output of commands.
const (
	ByDefault        Source = "default"         // ByDefault means that no rule has matched.
	ByGateway        Source = "gateway"         // ByGateway is a fixed rule, such as that for reserved buckets.
	ByAccount        Source = "account"         // ByAccount means that the client, such as a disabled user, has no access at all.
	ByRights         Source = "rights"          // ByRights is a right of the user or the role.
	ByIdentityPolicy Source = "identity-policy" // ByIdentityPolicy is a policy of a user, a role or a key.
	ByBucketPolicy   Source = "bucket-policy"
	ByACL            Source = "acl"
	ByKeyLimit       Source = "key-limit"  // ByKeyLimit means that a named key's own rights or expiry exclude the request.
	ByKeyPolicy      Source = "key-policy" // ByKeyPolicy means that no policy of a named key allows the request.
	BySessionPolicy  Source = "session-policy"
)

// cause is the rule that has decided an access.
type cause struct {
	source Source
	match  iam.Match
	note   string // note explains a result that the rule's text does not show.
}

// Explanation is a decision together with its cause. It names policies, so show it only to administrators.
type Explanation struct {
	Allowed  bool   `json:"allowed"`
	Action   string `json:"action"`
	Resource string `json:"resource"` // Resource is BUCKET or BUCKET/KEY.
	Source   Source `json:"source"`
	// Policy and Holder name the deciding identity policy, and the user, role or key that has it.
	Policy    string        `json:"policy,omitempty"`
	Holder    string        `json:"holder,omitempty"`
	Statement iam.Statement `json:"statement,omitzero"`
	Reason    string        `json:"reason"` // Reason describes the cause in words.
}

// Explain is like [Authorizer.Authorize], but returns the decision with its cause.
func (a Authorizer) Explain(ctx context.Context, client *account.Client, query Query) (Explanation, error) {
	q, denial, err := a.decide(ctx, client, query)
	if err != nil {
		return Explanation{}, err
	}
	return q.describe(client, denial), nil
}

// explained adds the deciding rule to a denial if an administrator is watching the request. err is the result of
// deciding q.
func (c *Checker) explained(q *access, err error) error {
	if err == nil || !c.req.Watched {
		return err
	}
	denial := q.denialIn(err)
	if denial == nil {
		return err
	}
	e := q.describe(c.req.Client, denial)
	if e.Source == ByIdentityPolicy || e.Source == ByBucketPolicy {
		e.Reason = "denied by " + e.Reason
	}
	return denial.Explained(fmt.Sprintf("%s (%s on %s)", e.Reason, e.Action, e.Resource))
}

// denialIn returns err as a denial. It returns nil if err means that the access check itself failed.
func (q *access) denialIn(err error) *s3err.Fault {
	if f := s3err.Of(err); q.err == nil && (f.Is(s3err.AccessDenied) || f.Is(s3err.MethodNotAllowed)) {
		return f
	}
	return nil
}

// describe explains why an access was allowed or denied. denial is nil if the access is allowed.
func (q *access) describe(client *account.Client, denial *s3err.Fault) Explanation {
	e := q.explanation(q.why.source)
	e.Allowed, e.Statement = denial == nil, q.why.match.Statement
	if attached := q.why.match.Attached; attached != nil {
		e.Policy, e.Holder = attached.Name, attached.Holder
	}
	switch {
	case e.Source == ByIdentityPolicy:
		e.Reason = fmt.Sprintf("%spolicy %s of %s", describeStatement(e.Statement), e.Policy, e.Holder)
	case e.Source == ByBucketPolicy:
		e.Reason = describeStatement(e.Statement) + "the policy of bucket " + q.name.Bucket
	case e.Source == ByRights:
		e.Reason = fmt.Sprintf("the rights %q include %s=%s", client.Rights.String(), q.name.Bucket, q.right)
		if slices.Contains(weakeningCalls, q.call) && !client.Rights.Allows(rights.Admin, "") {
			e.Reason += ", which is enough unless the request weakens the bucket's protection or a lock"
		}
	case e.Source == ByACL:
		e.Reason = "a grant in the ACL of the bucket or the object"
	case e.Source == ByKeyPolicy:
		e.Reason = "no policy of the key " + client.Identity.Key + " allows the request"
	case e.Allowed:
		e.Reason = "every user and role may list the buckets that it can use"
	case e.Source == ByDefault:
		e.Reason = "no right, policy or ACL allows the request"
	default:
		e.Reason = denial.Msg
	}
	if q.why.note != "" {
		e.Reason += ": " + q.why.note
	}
	return e
}

// ExplainFor is like [Authorizer.Explain] for a client that is given by name. It fails as [account.Users.Describe]
// does, except that it returns an explanation instead of an error for a subject without any access.
func (a Authorizer) ExplainFor(ctx context.Context, users account.Users, s account.Subject, query Query) (Explanation, error) {
	if err := query.check(); err != nil {
		return Explanation{}, err
	}
	client, err := users.Describe(ctx, s)
	if account.HasNoAccess(err) {
		e := query.accesses()[0].explanation(ByAccount)
		e.Reason = err.Error()
		return e, nil
	}
	if err != nil {
		return Explanation{}, err
	}
	return a.Explain(ctx, client, query)
}

func (q *access) explanation(source Source) Explanation {
	action := iam.Action(q.call, q.version != "")
	return Explanation{Action: action, Resource: q.target(action).Resource, Source: source}
}

// describeStatement returns the start of a phrase that ends with the statement's policy.
func describeStatement(s iam.Statement) string {
	switch {
	case s.Number == 0:
		return ""
	case s.Sid == "":
		return fmt.Sprintf("statement %d (line %d) of ", s.Number, s.Line)
	}
	return fmt.Sprintf("statement %d (%q, line %d) of ", s.Number, s.Sid, s.Line)
}
