package identities

import (
	"fmt"
	"regexp"
	"slices"
	"strings"

	"github.com/foci-store/foci/internal/s3proto/iam"
)

const (
	arnPrefix    = "arn:aws:s3:::"
	nameVariable = "${aws:username}"
)

// resources holds Foci's patterns for the resources of a statement, without arnPrefix.
//
// MinIO matches a request for a bucket as "BUCKET/", so that "BUCKET/*" also covers the bucket itself. It also accepts a
// pattern that equals the resource without its final slash. A "*" in Foci's pattern for a bucket would match objects too,
// so each kind of action has its own list.
type resources struct {
	buckets, objects []string
	// contents matches all objects in the buckets. It lacks the buckets that [resources.add] cannot express.
	contents   []string
	incomplete bool // incomplete reports whether contents lacks a bucket.
}

// add adds one pattern of MinIO. The grants argument says whether a match allows a request. If it does, widening the
// pattern is unsafe.
func (r *resources) add(pattern string, grants bool) {
	bucket, _, hasSlash := strings.Cut(pattern, "/")
	isLiteral, stem := !hasWildcard(pattern), strings.TrimRight(pattern, "*")
	if !hasSlash && (isLiteral || stem != pattern) {
		r.addBucket(pattern, grants)
	}
	if strings.HasSuffix(stem, "/") || strings.HasSuffix(stem, "?") {
		r.addBucket(stem[:len(stem)-1], grants)
	}
	switch {
	case !isLiteral:
		r.objects = append(r.objects, pattern)
	case !hasSlash, pattern == bucket+"/":
	case strings.HasSuffix(pattern, "/"):
		r.objects = append(r.objects, pattern)
	default:
		r.objects = append(r.objects, pattern, pattern+"/")
	}
}

func (r *resources) addBucket(pattern string, grants bool) {
	if pattern == "" || strings.Contains(pattern, "/") {
		return
	}
	r.buckets = append(r.buckets, pattern)
	switch stem := strings.TrimRight(pattern, "*"); {
	case hasWildcard(stem) && grants: // "*-dev/*" would also match the object "other/a-dev/b".
		r.incomplete = true
	case hasWildcard(stem), stem == pattern:
		r.contents = append(r.contents, pattern+"/*")
	default:
		r.contents = append(r.contents, pattern)
	}
}

func hasWildcard(pattern string) bool { return strings.ContainsAny(pattern, "*?") }

func matchesAnyText(pattern string) bool { return pattern != "" && strings.Trim(pattern, "*") == "" }

// of returns the sorted patterns for an action of Foci.
func (r *resources) of(action string) []string {
	switch {
	case action == iam.ListAllBuckets && slices.ContainsFunc(r.buckets, matchesAnyText):
		return []string{"*"}
	case action == iam.ListAllBuckets:
		return nil
	case isObjectACL(action):
		return sortedSet(r.contents)
	case iam.AppliesToObjects(action):
		return sortedSet(r.objects)
	}
	return sortedSet(r.buckets)
}

// common returns patterns that are right for all actions, or nil if the actions need different patterns.
func (r *resources) common() []string {
	matchesOtherObjects := func(p string) bool { return hasWildcard(p) && !slices.Contains(r.objects, p) }
	if r.incomplete || !slices.Equal(sortedSet(r.objects), sortedSet(r.contents)) || slices.ContainsFunc(r.buckets, matchesOtherObjects) {
		return nil
	}
	return sortedSet(r.buckets, r.objects)
}

func sortedSet(lists ...[]string) []string {
	return slices.Compact(slices.Sorted(slices.Values(slices.Concat(lists...))))
}

func arns(patterns []string) (all []string) {
	for _, p := range patterns {
		all = append(all, arnPrefix+p)
	}
	return all
}

var (
	// nameVariables replaces the variables that hold the user's name in MinIO.
	nameVariables = strings.NewReplacer("${aws:userid}", nameVariable, "${ldap:username}", nameVariable)
	claimVariable = regexp.MustCompile(`\$\{jwt:\w+\}`)
)

// translateVariables returns a text with Foci's variables. It fails if the text has a variable whose value could differ.
// A user has no claims in either store, but the two stores treat a missing claim alike only in an Allow.
func translateVariables(text string, allowClaims bool) (string, error) {
	text = nameVariables.Replace(text)
	rest := strings.ReplaceAll(text, nameVariable, "")
	if allowClaims {
		rest = claimVariable.ReplaceAllString(rest, "")
	}
	if strings.Contains(rest, "${") {
		return "", fmt.Errorf("the variable in %.100q has no equivalent", text)
	}
	return text, nil
}

// resources translates the statement's Resource or NotResource.
func (s *statement) resources() (r resources, err error) {
	grants := s.isDeny() == (len(s.NotResource) > 0)
	for _, arn := range slices.Concat(s.Resource, s.NotResource) {
		pattern, ok := strings.CutPrefix(arn, arnPrefix)
		if !ok && arn != "*" {
			return r, fmt.Errorf("the resource %.100q does not belong to S3", arn)
		}
		if pattern, err = translateVariables(pattern, grants && !s.isDeny()); err != nil {
			return r, err
		}
		r.add(pattern, grants)
	}
	return r, nil
}
