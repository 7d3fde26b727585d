package iam

import (
	"slices"
)

// OwnerID is the owner ID that is reported for all buckets and objects.
const OwnerID = "foci"

// WithoutOwner removes the grants to the owner, who always has full control.
func WithoutOwner(acl ACL) ACL {
	return slices.DeleteFunc(slices.Clone(acl), func(g Grant) bool { return g.Grantee == OwnerID })
}
