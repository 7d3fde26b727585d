package iam

import (
	"slices"
)

// OwnerID is the owner ID that is reported for all buckets and objects.
const OwnerID = "foci"

// AccountID is the account that STS reports for all callers.
const AccountID = "000000000000"

// IsOwner reports whether a request may name id as the expected owner of a bucket.
func IsOwner(id string) bool { return id == OwnerID || id == AccountID }

// WithoutOwner removes the grants to the owner, who always has full control.
func WithoutOwner(acl ACL) ACL {
	return slices.DeleteFunc(slices.Clone(acl), func(g Grant) bool { return g.Grantee == OwnerID })
}
