package iam

import (
	"slices"
	"strings"
)

// ListAllBuckets is the action of the operation ListBuckets.
const ListAllBuckets = "s3:ListAllMyBuckets"

// supportedActions lists the actions of the operations that the gateway implements. A test of the gateway compares the
// list with its handlers.
var supportedActions = strings.Fields(`
	s3:ListAllMyBuckets s3:CreateBucket s3:DeleteBucket s3:GetBucketLocation
	s3:ListBucket s3:ListBucketVersions s3:ListBucketMultipartUploads
	s3:GetBucketAcl s3:PutBucketAcl s3:GetBucketCORS s3:PutBucketCORS
	s3:GetBucketLogging s3:PutBucketLogging s3:GetBucketNotification s3:PutBucketNotification
	s3:GetBucketObjectLockConfiguration s3:PutBucketObjectLockConfiguration
	s3:GetBucketOwnershipControls s3:PutBucketOwnershipControls
	s3:GetBucketPolicy s3:GetBucketPolicyStatus s3:PutBucketPolicy s3:DeleteBucketPolicy
	s3:GetBucketPublicAccessBlock s3:PutBucketPublicAccessBlock
	s3:GetBucketTagging s3:PutBucketTagging s3:GetBucketVersioning s3:PutBucketVersioning
	s3:GetBucketWebsite s3:PutBucketWebsite s3:DeleteBucketWebsite
	s3:GetEncryptionConfiguration s3:PutEncryptionConfiguration s3:GetLifecycleConfiguration s3:PutLifecycleConfiguration
	s3:GetObject s3:GetObjectVersion s3:PutObject s3:DeleteObject s3:DeleteObjectVersion
	s3:AbortMultipartUpload s3:ListMultipartUploadParts s3:GetObjectAttributes s3:GetObjectVersionAttributes
	s3:GetObjectAcl s3:GetObjectVersionAcl s3:PutObjectAcl s3:PutObjectVersionAcl
	s3:GetObjectTagging s3:GetObjectVersionTagging s3:PutObjectTagging s3:PutObjectVersionTagging
	s3:DeleteObjectTagging s3:DeleteObjectVersionTagging
	s3:GetObjectLegalHold s3:PutObjectLegalHold s3:GetObjectRetention s3:PutObjectRetention s3:BypassGovernanceRetention`)

// foldedActions is supportedActions in lower case.
var foldedActions = strings.Fields(strings.ToLower(strings.Join(supportedActions, " ")))

// SupportedActions returns the actions that an identity policy can allow in this release.
func SupportedActions() []string { return slices.Clone(supportedActions) }

// IsSupported reports whether [SupportedActions] has an action.
func IsSupported(action string) bool { return slices.Contains(supportedActions, action) }

// AppliesToObjects reports whether the resource of an action is an object.
func AppliesToObjects(action string) bool { return isObjectAction[strings.ToLower(action)] }
