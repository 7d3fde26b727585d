package importer

import (
	"bytes"
	"encoding/json"
	"fmt"
	"slices"
	"strings"

	"github.com/foci-store/foci/internal/jobs/identities"
	"github.com/foci-store/foci/internal/s3proto/iam"
	"github.com/foci-store/foci/internal/s3proto/s3err"
)

// A converted policy allows nothing that the source refuses. An Allow that cannot be carried over exactly is left out, and
// such a Deny is widened. The conversion does no I/O of its own.

// policyRules describes the circumstances of a conversion.
type policyRules struct {
	from, to string // from and to are the bucket's names at the source and in Foci.
	isMinIO  bool
	// ownerOf says whether an account owns the source's bucket.
	ownerOf func(account string) owner
	// noGrants is empty, or says why every Allow must be left out.
	noGrants string
	// noPublicGrants is empty, or says why a public policy must not allow anything to everybody.
	noPublicGrants string
}

// conversion is the state of [convertPolicy].
type conversion struct {
	policyRules
	policy  policyDocument
	reportf func(kind Kind, format string, args ...any)

	kept []keptStatement
	// mayBePublic reports whether the source may regard the policy as public. A block then disables each grant to
	// everybody, even a grant that is limited to a network.
	mayBePublic bool
}

type keptStatement struct {
	statement
	number   int
	raw      json.RawMessage
	isPublic bool
}

// convertPolicy returns a bucket policy for Foci, or nil if no statement remains. It fails if the text is not a policy, or
// if Foci cannot store its Deny statements.
func convertPolicy(text []byte, rules policyRules, reportf func(Kind, string, ...any)) ([]byte, error) {
	text = iam.TrimPolicy(text)
	for _, partition := range [...]string{"aws-cn", "aws-us-gov"} {
		text = bytes.ReplaceAll(text, []byte(`"arn:`+partition+":"), []byte(`"arn:aws:`))
	}
	for _, end := range [...]string{`"`, `/`, `*"`} {
		text = bytes.ReplaceAll(text, []byte(`"arn:aws:s3:::`+rules.from+end), []byte(`"arn:aws:s3:::`+rules.to+end))
	}
	c := &conversion{policyRules: rules, reportf: reportf}
	if err := json.Unmarshal(text, &c.policy); err != nil {
		return nil, err
	}
	for i, raw := range c.policy.Statement {
		s, err := parseStatement(raw)
		if s.isDeny() {
			c.addDeny(keptStatement{statement: s, number: i + 1, raw: raw}, err)
		} else {
			c.addAllow(keptStatement{statement: s, number: i + 1, raw: raw}, err)
		}
	}
	kept := c.finish()
	if _, err := iam.ParsePolicy(c.to, text); err == nil && slices.EqualFunc(kept, c.policy.Statement, slices.Equal[json.RawMessage]) {
		return text, nil
	}
	if len(kept) == 0 {
		return nil, nil
	}
	text = c.policy.with(kept...)
	_, err := iam.ParsePolicy(c.to, text)
	return text, err
}

func (c *conversion) omit(s *keptStatement, format string, args ...any) {
	c.reportf(Omitted, "the policy's statement %d: %s", s.number, fmt.Sprintf(format, args...))
}

// addAllow keeps an Allow if Foci can enforce it. The err argument is the error of [parseStatement].
func (c *conversion) addAllow(s keptStatement, err error) {
	if c.isMinIO && (!s.isForEverybody() || strings.Contains(strings.ToLower(string(s.raw)), "aws:username")) {
		c.omit(&s, "it grants access to users, for whom MinIO ignores bucket policies")
		return
	}
	if strangers := c.withoutStrangers(s.Principal); len(strangers) > 0 && err == nil {
		c.omit(&s, "the grant to %v, which the source does not confirm to be in the account of the bucket's owner", strangers)
		if len(s.Principal) == 0 {
			return
		}
		s.raw = s.encode()
	}
	var parsed *iam.Policy
	if err == nil {
		parsed, err = c.parse(s.raw)
	}
	if err != nil {
		c.mayBePublic = c.mayBePublic || s.isForEverybody()
		c.omit(&s, "%s", s3err.Message(err))
		return
	}
	s.isPublic = parsed.Public()
	if s.isPublic {
		c.mayBePublic = true
		c.reportf(Public, "the policy's statement %d allows %v on %v to everybody", s.number, s.Action, s.Resource)
	}
	c.kept = append(c.kept, s)
}

// addDeny keeps a Deny, and widens it if necessary. The err argument is the error of [parseStatement].
func (c *conversion) addDeny(s keptStatement, err error) {
	isReadable := err == nil
	if isReadable {
		c.adaptDeny(&s)
		_, err = c.parse(s.raw)
	}
	if err == nil {
		c.kept = append(c.kept, s)
		return
	}
	if c.isMinIO { // A wider Deny would also stop users. Without an Allow, Foci refuses all anonymous requests anyway.
		c.omit(&s, "%s", s3err.Message(err))
		c.noGrants = fmt.Sprintf("Foci cannot enforce the Deny in statement %d, which limits the grant", s.number)
		return
	}
	wide, matters := c.denyAll(), true
	if isReadable {
		wide, matters = c.widen(&s.statement)
	}
	if !matters {
		c.reportf(Note, "the policy's statement %d is left out, because it can match no request to Foci: %s", s.number, s3err.Message(err))
		return
	}
	s.raw = wide.encode()
	c.kept = append(c.kept, s)
	c.reportf(Access, "the policy's statement %d may deny more in Foci, which cannot enforce it as written (%s); it becomes %s", s.number, s3err.Message(err), s.raw)
}

// adaptDeny rewrites the parts of a Deny that would protect less in Foci than at the source.
func (c *conversion) adaptDeny(s *keptStatement) {
	if strangers := c.withoutStrangers(s.NotPrincipal); len(strangers) > 0 {
		c.omit(s, "the exemption of %v, which the source does not confirm to be in the account of the bucket's owner", strangers)
		if len(s.NotPrincipal) == 0 {
			s.Principal = principalsOf("*")
		}
		s.raw = s.encode()
	}
	if !c.isMinIO || len(s.Action) == 0 {
		return
	}
	// MinIO applies an action on objects also to their versions and ACLs.
	listed := actionsMatching(s.Action, nil)
	for _, action := range identities.DeniedActions(s.Action) {
		if slices.Contains(listed, action) {
			continue
		}
		trial := s.statement
		trial.Action = append(slices.Clip(s.Action), action)
		if _, err := c.parse(trial.encode()); err == nil {
			s.statement, s.raw = trial, trial.encode()
		}
	}
}

// finish returns the statements that remain under the restrictions on grants.
func (c *conversion) finish() (kept statements) {
	for _, s := range c.kept {
		switch {
		case s.isDeny():
		case c.noGrants != "":
			c.omit(&s, "%s; grant the access with PutBucketPolicy", c.noGrants)
			continue
		case c.noPublicGrants != "" && c.mayBePublic && s.isForEverybody():
			c.omit(&s, "the policy is public, and %s; grant the access with PutBucketPolicy", c.noPublicGrants)
			continue
		case !s.isPublic:
			c.reportf(Note, "the policy's statement %d allows %v on %v to %v; the grant applies to Foci's users and roles of the same names",
				s.number, s.Action, s.Resource, s.Principal[users])
		}
		kept = append(kept, s.raw)
	}
	return kept
}
