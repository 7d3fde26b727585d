package importer

import (
	"bytes"
	"encoding/json"
	"fmt"
	"slices"

	"github.com/foci-store/foci/internal/s3proto/iam"
)

// This file applies the source's restrictions to a policy that was set or changed in Foci.

// clause is a statement in the forms that a merge compares.
type clause struct {
	statement
	raw    json.RawMessage
	text   string      // text identifies the statement, regardless of its formatting.
	parsed *iam.Policy // parsed has only this statement. It is nil if the statement is invalid.
}

type clauses []clause

// splitPolicy returns the statements of a bucket's policy. A nil text has none.
func splitPolicy(bucket string, text []byte) (policy policyDocument, all clauses, err error) {
	if text != nil {
		err = json.Unmarshal(iam.TrimPolicy(text), &policy)
	}
	for _, raw := range policy.Statement {
		s, err := parseStatement(raw)
		c := clause{statement: s, raw: raw, text: string(raw)}
		if err == nil {
			c.text = string(s.encode())
		}
		if parsed, err := iam.ParsePolicy(bucket, policy.with(raw)); err == nil {
			c.parsed = parsed
		}
		all = append(all, c)
	}
	return policy, all, err
}

func (all clauses) has(c clause) bool {
	return slices.ContainsFunc(all, func(o clause) bool { return o.text == c.text })
}

// grants reports whether one of the statements certainly allows everything that an Allow does.
func (all clauses) grants(c clause) bool {
	return all.has(c) || c.parsed != nil && slices.ContainsFunc(all, func(o clause) bool { return !o.isDeny() && c.parsed.IsWithin(o.parsed) })
}

// mergePolicies removes each Allow that the source has revoked, and adds each Deny that is new at the source. The former
// argument is the source's policy at the last run. The result is inFoci itself if nothing changes.
//
// If Foci lacks the exact text of a revoked Allow, somebody may have edited that statement. Each Allow that shares a grant
// with the revoked one is then removed, because otherwise any edit would keep the objects public.
func mergePolicies(bucket string, inFoci, atSource, former []byte) (merged []byte, removed []string, err error) {
	ownDoc, own, err := splitPolicy(bucket, inFoci)
	if err != nil {
		return nil, nil, err
	}
	sourceDoc, source, _ := splitPolicy(bucket, atSource) // An import has produced this text and the next one.
	_, imported, _ := splitPolicy(bucket, former)
	revoked := slices.DeleteFunc(slices.Clone(imported), func(c clause) bool { return c.isDeny() || source.grants(c) })
	edited := slices.DeleteFunc(slices.Clone(revoked), own.has)

	var kept statements
	for _, c := range own {
		isRevoked := revoked.has(c) || slices.ContainsFunc(edited, func(o clause) bool { return c.parsed.SharesGrantWith(o.parsed) })
		if isRevoked && !source.grants(c) {
			removed = append(removed, c.text)
		} else {
			kept = append(kept, c.raw)
		}
	}
	isChanged := removed != nil
	for _, c := range source {
		if !c.isDeny() || imported.has(c) || own.has(c) {
			continue
		}
		if ownDoc.Version != sourceDoc.Version && bytes.Contains(c.raw, []byte("${")) { // The version decides whether that text is a variable.
			if bytes.Contains(inFoci, []byte("${")) {
				return nil, nil, fmt.Errorf("the policies have variables, and the versions %q and %q", ownDoc.Version, sourceDoc.Version)
			}
			ownDoc.Version = sourceDoc.Version
		}
		kept, isChanged = append(kept, c.raw), true
	}
	if !isChanged {
		return inFoci, nil, nil
	}
	return ownDoc.with(kept...), removed, nil
}

// grantsToEverybody returns a policy with only the Allow statements for everybody, or nil if there are none.
func grantsToEverybody(bucket string, text []byte) []byte {
	policy, all, _ := splitPolicy(bucket, text) // The merge reports a malformed policy.
	var grants statements
	for _, c := range all {
		if !c.isDeny() && c.isForEverybody() {
			grants = append(grants, c.raw)
		}
	}
	return policy.with(grants...)
}
