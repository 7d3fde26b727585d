package identities

import (
	"fmt"
	"maps"
	"slices"
	"strings"
)

// conditions maps operators to condition keys, and each key to its values.
type conditions map[string]map[string]list

// The condition keys that have rules of their own.
const (
	sourceIP    = "aws:SourceIp"
	prefixKey   = "s3:prefix"
	existingTag = "s3:ExistingObjectTag/"
	requestTag  = "s3:RequestObjectTag/"
	tagKeys     = "s3:RequestObjectTagKeys"
	customerKey = "s3:x-amz-server-side-encryption-customer-algorithm"
)

var (
	// sharedKeys lists the condition keys that both stores take from the same part of a request.
	sharedKeys = []string{
		sourceIP, "aws:SecureTransport", "aws:CurrentTime", "aws:EpochTime", "aws:username", "aws:userid",
		prefixKey, "s3:delimiter", "s3:max-keys", tagKeys,
		"s3:x-amz-server-side-encryption", customerKey, "s3:x-amz-storage-class", "s3:x-amz-metadata-directive",
	}
	// emptyKeys lists the keys that are empty in MinIO, but absent in Foci, if a request lacks their header.
	emptyKeys = []string{"aws:Referer", "aws:UserAgent"}

	// sharedOperators lists the operators that both stores evaluate in the same way, also for an absent key.
	sharedOperators = strings.Fields(`
		StringEquals StringNotEquals StringEqualsIgnoreCase StringNotEqualsIgnoreCase StringLike StringNotLike
		ForAllValues:StringEquals ForAllValues:StringLike ForAnyValue:StringEquals ForAnyValue:StringLike
		NumericEquals NumericLessThan NumericLessThanEquals NumericGreaterThan NumericGreaterThanEquals
		DateEquals DateNotEquals DateLessThan DateLessThanEquals DateGreaterThan DateGreaterThanEquals
		IpAddress NotIpAddress Bool Null`)
)

// tagName returns the name of the tag that a condition key tests.
func tagName(key string) (string, bool) {
	if name, ok := strings.CutPrefix(key, existingTag); ok {
		return name, true
	}
	return strings.CutPrefix(key, requestTag)
}

func isTagKey(key string) bool {
	_, ok := tagName(key)
	return ok
}

func matchesEmpty(value string) bool { return strings.Trim(value, "*") == "" }

// translate returns the conditions with Foci's variables. It fails if Foci could evaluate a condition differently.
func (c conditions) translate() (conditions, error) {
	out := conditions{}
	for _, operator := range slices.Sorted(maps.Keys(c)) {
		if !slices.Contains(sharedOperators, operator) {
			return nil, fmt.Errorf("the operator %.100q has no equivalent", operator)
		}
		for _, key := range slices.Sorted(maps.Keys(c[operator])) {
			values := slices.Clone(c[operator][key])
			testsAbsence := !strings.HasPrefix(operator, "String") || slices.ContainsFunc(values, matchesEmpty)
			if !slices.Contains(sharedKeys, key) && !isTagKey(key) && (testsAbsence || !slices.Contains(emptyKeys, key)) {
				return nil, fmt.Errorf("the condition %s on %.100q has no equivalent", operator, key)
			}
			for i, value := range values {
				var err error
				if values[i], err = translateVariables(value, false); err != nil {
					return nil, err
				}
			}
			out.set(operator, key, values)
		}
	}
	return out, nil
}

func (c conditions) set(operator, key string, values list) {
	if c[operator] == nil {
		c[operator] = map[string]list{}
	}
	c[operator][key] = values
}

// of returns the conditions that apply to a Foci action. It drops a condition whose key has no value for that action in
// Foci. In that case the exact result is false, and the remaining conditions match more requests than in MinIO.
func (c conditions) of(action string) (out conditions, exact bool) {
	out, exact = conditions{}, true
	for operator, block := range c {
		for _, key := range slices.Sorted(maps.Keys(block)) {
			name, ok := keyFor(key, minioAction(action))
			if !ok || out[operator][name] != nil {
				exact = false
				continue
			}
			out.set(operator, name, block[key])
		}
	}
	return out, exact
}

// keyFor translates a condition key for one of MinIO's actions. It returns the Foci condition key that holds the value
// which MinIO would test. MinIO does not distinguish the two keys for tags. It tests the new tags in a write, and
// otherwise the object's tags.
func keyFor(key, action string) (name string, ok bool) {
	testsOldTags := action == getObject || action == getTagging || action == deleteTagging
	tag, isTag := tagName(key)
	switch {
	case isTag && testsOldTags:
		return existingTag + tag, true
	case isTag: // For all other actions, this key is absent in both stores.
		return requestTag + tag, true
	case key == tagKeys:
		return key, !testsOldTags
	case key == customerKey:
		return key, action != getObject
	case key == prefixKey, key == "s3:delimiter":
		return key, action != listUploads
	}
	return key, true
}

// has reports whether a condition uses a key for which match is true.
func (c conditions) has(match func(key string) bool) bool {
	for _, block := range c {
		for key := range block {
			if match(key) {
				return true
			}
		}
	}
	return false
}

// admitsEmptyPrefix reports whether the conditions could hold for a listing of a whole bucket.
func (c conditions) admitsEmptyPrefix() bool {
	for operator, block := range c {
		values, tested := block[prefixKey]
		if tested && operator != "Null" && slices.ContainsFunc(values, matchesEmpty) == strings.Contains(operator, "Not") {
			return false
		}
	}
	return true
}
