package iam

import (
	"regexp"
	"slices"
	"strings"

	"github.com/foci-store/foci/internal/s3proto/s3op"
)

// actionForOperation maps operations to their policy actions where the two names differ.
var actionForOperation = map[string]string{
	"HeadObject": "GetObject", "CopyObject": "PutObject", "PostObject": "PutObject", "CreateMultipartUpload": "PutObject",
	"UploadPart": "PutObject", "UploadPartCopy": "PutObject", "CompleteMultipartUpload": "PutObject",
	"ListParts": "ListMultipartUploadParts", "ListMultipartUploads": "ListBucketMultipartUploads",
	"HeadBucket": "ListBucket", "ListObjects": "ListBucket", "ListObjectsV2": "ListBucket", "ListObjectVersions": "ListBucketVersions",
	"DeleteObjects": "DeleteObject", "ListBuckets": "ListAllMyBuckets",
	"GetBucketCors": "GetBucketCORS", "PutBucketCors": "PutBucketCORS", "DeleteBucketCors": "PutBucketCORS",
	"DeleteBucketTagging": "PutBucketTagging", "DeleteBucketOwnershipControls": "PutBucketOwnershipControls",
	"GetBucketLifecycleConfiguration": "GetLifecycleConfiguration", "PutBucketLifecycleConfiguration": "PutLifecycleConfiguration", "DeleteBucketLifecycle": "PutLifecycleConfiguration",
	"GetObjectLockConfiguration": "GetBucketObjectLockConfiguration", "PutObjectLockConfiguration": "PutBucketObjectLockConfiguration",
	"GetBucketEncryption": "GetEncryptionConfiguration", "PutBucketEncryption": "PutEncryptionConfiguration", "DeleteBucketEncryption": "PutEncryptionConfiguration",
	"GetBucketReplication": "GetReplicationConfiguration", "PutBucketReplication": "PutReplicationConfiguration", "DeleteBucketReplication": "PutReplicationConfiguration",
	"GetBucketNotificationConfiguration": "GetBucketNotification", "PutBucketNotificationConfiguration": "PutBucketNotification",
	"GetPublicAccessBlock": "GetBucketPublicAccessBlock", "PutPublicAccessBlock": "PutBucketPublicAccessBlock", "DeletePublicAccessBlock": "PutBucketPublicAccessBlock",
}

// actionAliases maps action names that earlier releases accepted, in lower case, to AWS's names.
var actionAliases = map[string]string{
	"s3:getpublicaccessblock":    "s3:GetBucketPublicAccessBlock",
	"s3:putpublicaccessblock":    "s3:PutBucketPublicAccessBlock",
	"s3:deletepublicaccessblock": "s3:PutBucketPublicAccessBlock",

	"s3:getbucketnotificationconfiguration": "s3:GetBucketNotification",
	"s3:putbucketnotificationconfiguration": "s3:PutBucketNotification",
}

// versioned lists the actions that have a different name when the request has a version ID.
var versioned = []string{"GetObject", "DeleteObject", "GetObjectAttributes", "GetObjectAcl", "PutObjectAcl", "GetObjectTagging", "PutObjectTagging", "DeleteObjectTagging"}

// Action returns the policy action for an operation. hasVersionID reports whether the
// request has a version ID.
func Action(call string, hasVersionID bool) string {
	if name := actionForOperation[call]; name != "" {
		call = name
	}
	if hasVersionID {
		for _, name := range versioned {
			if name == call {
				return "s3:" + strings.Replace(call, "Object", "ObjectVersion", 1)
			}
		}
	}
	return "s3:" + call
}

// isObjectAction maps each action, in lower case, to whether its resource is an object.
var isObjectAction = func() map[string]bool {
	all := map[string]bool{"s3:bypassgovernanceretention": true}
	for _, o := range s3op.All {
		if o.Level == s3op.Service {
			continue // no bucket policy is consulted
		}
		object := o.Level == s3op.Object || o.Name == "DeleteObjects" || o.Name == "PostObject"
		all[strings.ToLower(Action(o.Name, false))] = object
		all[strings.ToLower(Action(o.Name, true))] = object
	}
	return all
}()

const invalidAction = "Policy has invalid action"

// actionName matches a well-formed action without wildcards, in lower case.
var actionName = regexp.MustCompile(`^s3:[a-z]+$`)

// checkAction fails unless an action, which may have wildcards, matches a known action and
// applies to at least one of the resources. As in AWS, the actions of a session policy need not fit its resources.
func (p *parser) checkAction(text string, resources []string) error {
	name := strings.ToLower(text)
	if name == "*" || name == "s3:*" {
		return nil
	}
	known, object, named := false, false, glob(name)
	for action, ofObject := range isObjectAction {
		if strings.HasPrefix(name, "s3:") && named.match(action) {
			known, object = true, object || ofObject
		}
	}
	applies := func(r string) bool {
		return strings.HasSuffix(r, "*") && !strings.Contains(r, "/") || strings.Contains(r, "/") == object
	}
	switch {
	case p.session && (known || strings.HasPrefix(name, "s3:") && named.match("s3:listallmybuckets")):
		return nil
	case p.session:
		return malformed("The action %.100q is not supported in a session policy: remove it or correct its name", text)
	case !known && actionName.MatchString(name):
		return malformed("The action %.100s is not supported in a bucket policy: remove it or correct its name", text)
	case !known:
		return invalid(invalidAction, text)
	case !slices.ContainsFunc(resources, applies):
		return invalid("Action does not apply to any resource(s) in statement", text)
	}
	return nil
}
