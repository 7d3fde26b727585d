// Package reserved names the records that a cluster keeps about its buckets, users and jobs. [Kinds] lists them with
// their properties. The package also knows the metadata fields that belong to one S3 version and must not be copied.
package reserved

import (
	"time"

	"github.com/foci-store/foci"
)

// Bucket holds all records. Only members and administrators can read or write it.
const Bucket = "foci.s3"

// JobBucket holds the definitions, the state and the locks of jobs.
const JobBucket = "foci.jobs"

// JobDefinitions names the record that defines all jobs.
var JobDefinitions = foci.Name{Bucket: JobBucket, Key: "definitions"}

// A bucket has at most one record with each of these key prefixes. The record's key is the prefix
// followed by the bucket's name.
const (
	// Marker is an empty record that keeps a bucket in existence while it has no objects. A marker with content is the
	// claim of an unfinished creation, and does not make its bucket exist.
	Marker = "bucket/"

	ACL               = "acl/"
	CORS              = "cors/"
	Encryption        = "encryption/"
	Import            = "import/" // Import records what foci import has done with the bucket.
	Lifecycle         = "lifecycle/"
	Limits            = "limits/" // Limits holds the bucket's limits on requests and bytes per second.
	Logging           = "logging/"
	Ownership         = "ownership/"
	Policy            = "policy/"
	PublicAccessBlock = "public-access-block/"
	Publishing        = "publishing/" // Publishing holds AdminsPublish or WritersPublish, and overrides the marker.
	Tags              = "tags/"
	Versioning        = "versioning/"
	Website           = "website/"
)

// A bucket can have many records with each of these key prefixes. In the record's key, the prefix is
// followed by the bucket's name and a slash.
const (
	Uploads  = "upload/"
	Versions = "old/"
)

// Records that belong to no bucket.
const (
	Users      = "user/"       // Users is followed by the name of a user, or by the chosen access key of a named key.
	GatewayKey = "gateway-key" // GatewayKey holds the key that encrypts the secrets of users and destinations.
	// Destinations is followed by the name of an outside destination.
	Destinations = "destination/"
	// AccessKeys is followed by the name of a user or of an OpenID person. The record holds all named keys of that owner.
	AccessKeys = "access-keys/"
	// KeyUse is followed by the same name as AccessKeys. The record says when each named key was last used.
	KeyUse = "key-use/"
	// People is followed by the name of an OpenID person. The record says which roles the person has had and lost.
	People = "person/"
	// Roles is followed by the name of a role.
	Roles = "role/"
	// RemovedRoles is followed by the name of a role. The empty record says that a role of this name has been removed.
	RemovedRoles = "removed-role/"
	// IdentityPolicies is followed by the name of an identity policy.
	IdentityPolicies = "identity-policy/"
	// UserGroups is followed by the name of a user group. The users' own records say who the members are.
	UserGroups = "user-group/"
	// RemovedImports is followed by the key of another record. The empty record says that an imported user group or
	// identity policy has been removed.
	RemovedImports = "removed-import/"
	// UserLimits is followed by the name of a user. The record holds the user's limits on requests and bytes per second.
	UserLimits = "user-limits/"
	// Providers is followed by the name of an OpenID provider.
	Providers = "provider/"
	// Tokens is one record that holds all tokens of the HTTP API for administration.
	Tokens = "api-tokens"
	// Logouts is the prefix of the console sessions that were ended before their expiry.
	Logouts = "logouts/"
	// Declared is the prefix of the declarations that a container or a pod has applied. Its keys are
	// provisioned/root, provisioned/user/NAME and provisioned/bucket/NAME.
	Declared = "provisioned/"
	// LifecycleRun is an empty record that a gateway writes to claim a run of the lifecycle rules.
	LifecycleRun = "lifecycle-run"
	// LogGaps is one record that names the buckets whose access logs have lost lines.
	LogGaps = "log-gaps"
	// HeldItems is the prefix of the records that a restore withholds until a confirmation; see package held.
	HeldItems = "held/"
	// Witnesses is followed by the key of another record; see package witness.
	Witnesses = "witness/"
	// FullMetadata is the prefix of metadata that was too large for a migrated version.
	FullMetadata = "full-metadata/"
)

// These values say who may make a bucket's data public. The marker of a bucket that an administrator has created has
// AdminsPublish as its metadata.
const (
	AdminsPublish  = "admins"
	WritersPublish = "writers"
)

// CacheTime is how long a gateway may use a setting, or assume that a bucket exists, after
// it has read the record.
const CacheTime = time.Second

// Name returns the name of a bucket's marker or setting.
func Name(prefix, bucket string) foci.Name { return foci.Name{Bucket: Bucket, Key: prefix + bucket} }

// MaxSetting is the size limit of a bucket setting that a client sends, in bytes.
const MaxSetting = 64 << 10
