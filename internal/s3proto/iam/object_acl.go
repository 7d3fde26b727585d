package iam

import (
	"net/url"
	"slices"
)

// objectPermissions maps the actions that an object's ACL controls to the permission that each needs.
var objectPermissions = map[string]string{
	"s3:GetObject": Read, "s3:GetObjectVersion": Read, "s3:GetObjectAttributes": Read, "s3:GetObjectVersionAttributes": Read,
	"s3:GetObjectAcl": readACL, "s3:GetObjectVersionAcl": readACL,
	"s3:PutObjectAcl": writeACL, "s3:PutObjectVersionAcl": writeACL,
}

// UsesObjectACL reports whether an object's ACL controls the action.
func UsesObjectACL(action string) bool { return objectPermissions[action] != "" }

// AllowsOnObject reports whether an object's ACL grants a request.
func (a ACL) AllowsOnObject(r *Request) bool {
	needed := objectPermissions[r.Action]
	return needed != "" && slices.ContainsFunc(a, func(g Grant) bool {
		return g.appliesTo(r) && (g.Permission == needed || g.Permission == FullControl)
	})
}

// Inherited returns the ACL that a bucket's ACL from before release 0.10.0 gives to an object without its own. Only the
// permission to read is inherited.
func (a ACL) Inherited() ACL {
	var out ACL
	for _, g := range a {
		if g.Permission == Read || g.Permission == FullControl {
			out = append(out, Grant{g.Grantee, Read})
		}
	}
	return out
}

// CannedForObject is like [Canned], and also accepts the names that apply only to objects. The
// cluster owns all buckets and objects, so those names grant nothing.
func CannedForObject(name string) (ACL, error) {
	if name == "bucket-owner-read" || name == "bucket-owner-full-control" {
		return nil, nil
	}
	return Canned(name)
}

// Private is the encoding of an ACL without grants.
const Private = "private"

// Encode returns the ACL as it is stored with an object: [Private], or a query string such as
// READ=anna&READ=ben. The result is never empty.
func (a ACL) Encode() string {
	if len(a) == 0 {
		return Private
	}
	grants := url.Values{}
	for _, g := range a {
		grants.Add(g.Permission, g.Grantee)
	}
	return grants.Encode()
}

// DecodeACL reverses [ACL.Encode]. Malformed text grants nothing.
func DecodeACL(text string) ACL {
	grants, err := url.ParseQuery(text)
	if err != nil {
		return nil
	}
	var a ACL
	for _, permission := range permissions {
		for _, grantee := range grants[permission] {
			a = append(a, Grant{grantee, permission})
		}
	}
	return a
}
