// Package reserved names the records that the S3 gateway keeps about a bucket. The gateway
// writes the records, and package client removes them together with the bucket. The package
// also knows the metadata fields that belong to one S3 version and must not be copied.
package reserved

import (
	"time"

	"github.com/foci-store/foci"
)

// Bucket holds all records. Only members and administrators can read or write it.
const Bucket = "foci.s3"

// Key prefixes of the records of which a bucket has at most one. The bucket's name follows.
const (
	// Marker is an empty record that keeps a bucket in existence while it has no objects.
	Marker = "bucket/"

	ACL        = "acl/"
	CORS       = "cors/"
	Lifecycle  = "lifecycle/"
	Ownership  = "ownership/"
	Policy     = "policy/"
	Tags       = "tags/"
	Versioning = "versioning/"
)

// Key prefixes of the records of which a bucket has many. The bucket's name and a slash follow.
const (
	Uploads  = "upload/"
	Versions = "old/"
)

// Settings lists the prefixes of all bucket settings, in the order in which to remove them.
// An interrupted removal must not leave a public ACL without the policy that restricts it,
// or lifecycle rules without the versioning that makes their deletions reversible.
var Settings = [...]string{ACL, Lifecycle, CORS, Policy, Ownership, Versioning, Tags}

// CacheTime is how long a gateway may use a setting, or assume that a bucket exists, after
// it has read the record.
const CacheTime = time.Second

// Name returns the name of a bucket's marker or setting.
func Name(prefix, bucket string) foci.Name { return foci.Name{Bucket: Bucket, Key: prefix + bucket} }
