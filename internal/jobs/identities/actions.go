package identities

import (
	"path"
	"slices"
	"strings"

	"github.com/foci-store/foci/internal/s3proto/iam"
)

// The actions that have rules of their own.
const (
	getObject            = "s3:GetObject"
	getVersion           = "s3:GetObjectVersion"
	getVersionAttributes = "s3:GetObjectVersionAttributes"
	getTagging           = "s3:GetObjectTagging"
	putObject            = "s3:PutObject"
	putTagging           = "s3:PutObjectTagging"
	putLegalHold         = "s3:PutObjectLegalHold"
	deleteTagging        = "s3:DeleteObjectTagging"
	deleteVersion        = "s3:DeleteObjectVersion"
	listBucket           = "s3:ListBucket"
	listVersions         = "s3:ListBucketVersions"
	listUploads          = "s3:ListBucketMultipartUploads"
	getLocation          = "s3:GetBucketLocation"
	getPolicy            = "s3:GetBucketPolicy"
	putPolicy            = "s3:PutBucketPolicy"
	putCORS              = "s3:PutBucketCORS"
)

// checkedAs maps a Foci policy action to the action that MinIO checks for the same request, if the two differ.
var checkedAs = map[string]string{
	getVersion:                      getObject,
	deleteVersion:                   "s3:DeleteObject",
	"s3:GetObjectVersionTagging":    getTagging,
	"s3:PutObjectVersionTagging":    putTagging,
	"s3:DeleteObjectVersionTagging": deleteTagging,
	"s3:GetBucketCORS":              "s3:GetBucketCors",
	putCORS:                         "s3:PutBucketCors",

	"s3:GetBucketAcl": getPolicy, "s3:GetObjectAcl": getPolicy, "s3:GetObjectVersionAcl": getPolicy,
	"s3:PutBucketAcl": putPolicy, "s3:PutObjectAcl": putPolicy, "s3:PutObjectVersionAcl": putPolicy,
	"s3:GetBucketLogging": getPolicy, "s3:GetBucketWebsite": getPolicy,
}

// onlyInFoci maps each action that MinIO does not implement to a related action of MinIO. A Deny of the related action
// must also deny the unimplemented action in Foci. Only s3:* allows the unimplemented actions.
var onlyInFoci = map[string]string{
	"s3:GetBucketOwnershipControls": getPolicy, "s3:GetBucketPublicAccessBlock": getPolicy,
	"s3:PutBucketOwnershipControls": putPolicy, "s3:PutBucketPublicAccessBlock": putPolicy,
	"s3:PutBucketLogging": putPolicy, "s3:PutBucketWebsite": putPolicy, "s3:DeleteBucketWebsite": putPolicy,
}

// minioAction takes a Foci action, and returns the action that MinIO checks for the same requests.
func minioAction(action string) string {
	if other, ok := checkedAs[action]; ok {
		return other
	}
	return action
}

// isObjectACL reports whether Foci checks an action on an object, while MinIO checks the object's bucket.
func isObjectACL(action string) bool {
	return iam.AppliesToObjects(action) && strings.HasSuffix(action, "Acl")
}

// covers reports whether MinIO applies the statement to the given action of MinIO.
func (s *statement) covers(action string) bool {
	if len(s.NotAction) > 0 {
		return !listsAction(s.NotAction, action)
	}
	return listsAction(s.Action, action)
}

func listsAction(patterns []string, action string) bool {
	return slices.ContainsFunc(patterns, func(p string) bool {
		return matchAction(p, action) || p == getVersion && action == getObject // In MinIO, getVersion implies getObject.
	})
}

func (s *statement) coversEverything() bool {
	return slices.Contains(s.Action, "s3:*") || slices.Contains(s.Action, "*")
}

// mayAllow considers the requests that need the given action in Foci. It reports whether the Allow statement s can
// contribute to allowing those requests in MinIO.
func (s *statement) mayAllow(action string) bool {
	switch {
	case onlyInFoci[action] != "":
		return s.coversEverything()
	case action == listVersions: // MinIO tries both actions.
		return s.covers(listVersions) || s.covers(listBucket)
	case action == putCORS: // Foci has one action for storing and for removing the rules.
		return s.covers(minioAction(action)) && s.covers("s3:DeleteBucketCors")
	}
	return s.covers(minioAction(action))
}

// denies reports whether a Deny must apply to an action of Foci. If the exact result is false, MinIO may allow the
// requests anyway.
func (s *statement) denies(action string) (denies, exact bool) {
	switch {
	case onlyInFoci[action] != "":
		return s.covers(onlyInFoci[action]), true
	case action == deleteVersion:
		return s.covers(deleteVersion) || s.covers(minioAction(action)), true
	case action == putCORS:
		return s.covers(minioAction(action)) || s.covers("s3:DeleteBucketCors"), true
	case action == getVersionAttributes:
		return s.covers(action) || s.covers(getVersion), true
	case action == listVersions:
		return s.covers(listVersions) || s.covers(listBucket), s.covers(listVersions) && s.covers(listBucket)
	case action == iam.ListAllBuckets: // Despite the Deny, MinIO lists the buckets on which listBucket or getLocation is allowed.
		return s.covers(action), s.covers(listBucket) && s.covers(getLocation) && len(s.NotResource) == 0
	case s.covers(minioAction(action)):
		return true, true
	}
	return slices.Contains(s.Action, action), false // Another release of MinIO may check an action that the observed release ignores.
}

// DeniedActions returns the actions of Foci that a Deny of the given actions must cover to protect as much as in MinIO.
func DeniedActions(actions []string) []string {
	s := statement{Action: actions}
	return slices.DeleteFunc(iam.SupportedActions(), func(action string) bool {
		denies, _ := s.denies(action)
		return !denies
	})
}

// foreignActions returns the listed actions that have no counterpart in Foci.
func (s *statement) foreignActions() []string {
	return slices.DeleteFunc(slices.Clone(s.Action), func(p string) bool {
		return p == "s3:DeleteBucketCors" || slices.ContainsFunc(iam.SupportedActions(), func(action string) bool {
			return matchAction(p, action) || matchAction(p, minioAction(action))
		})
	})
}

// matchAction reports whether an action matches a pattern with the wildcards "*" and "?". Case matters, as in MinIO.
func matchAction(pattern, action string) bool {
	matched, _ := path.Match(pattern, action) // An action has no slash, and MinIO refuses a malformed pattern.
	return matched
}
