package iam

import (
	"net/http"
	"slices"
	"strings"

	"github.com/foci-store/foci/internal/s3proto/s3err"
)

// AllUsers is the group that includes everyone, including anonymous clients.
const AllUsers = "http://acs.amazonaws.com/groups/global/AllUsers"

// Permissions of an ACL.
const (
	FullControl = "FULL_CONTROL"
	Read        = "READ"
	Write       = "WRITE"
	readACL     = "READ_ACP"
	writeACL    = "WRITE_ACP"
)

// Grant gives one permission to a client, identified by its name, or to AllUsers.
type Grant struct{ Grantee, Permission string }

// ACL lists the permissions that the owner of a bucket or an object grants to others.
type ACL []Grant

var permissions = []string{FullControl, Read, readACL, Write, writeACL}

// ValidPermission reports whether permission is a valid S3 ACL permission.
func ValidPermission(permission string) bool { return slices.Contains(permissions, permission) }

// canned maps the names of the canned ACLs to their grants.
var canned = map[string]ACL{
	"private":           nil,
	"public-read":       {{AllUsers, Read}},
	"public-read-write": {{AllUsers, Read}, {AllUsers, Write}},
}

// Canned returns the canned ACL with the given name.
func Canned(name string) (ACL, error) {
	acl, ok := canned[name]
	switch {
	case ok:
		return acl, nil
	case name == "authenticated-read":
		return nil, s3err.NotImplemented("the ACL authenticated-read")
	}
	return nil, s3err.Argument("x-amz-acl", name, "")
}

// ParseGrantHeaders parses the x-amz-grant-* headers, whose grantees have the form id="NAME",
// uri="GROUP" or NAME. It reports whether any such header is present.
func ParseGrantHeaders(h http.Header) (ACL, bool, error) {
	var all ACL
	found := false
	for _, permission := range permissions {
		text := h.Get("X-Amz-Grant-" + strings.ReplaceAll(permission, "_", "-"))
		if text == "" {
			continue
		}
		found = true
		for one := range strings.SplitSeq(text, ",") {
			kind, who, ok := strings.Cut(strings.TrimSpace(one), "=")
			if !ok {
				kind, who = "id", kind
			}
			who = strings.Trim(who, `"`)
			if kind != "id" && (kind != "uri" || who != AllUsers) || who == "" {
				return nil, true, s3err.NotImplemented("a grant to " + strings.TrimSpace(one))
			}
			all = append(all, Grant{who, permission})
		}
	}
	return all, found, nil
}

// readActions and writeActions are the actions that READ and WRITE grant in a bucket's ACL.
var (
	readActions  = []string{"s3:ListBucket", "s3:ListBucketVersions", "s3:ListBucketMultipartUploads"}
	writeActions = []string{"s3:PutObject", "s3:DeleteObject"}
)

// appliesTo reports whether the grantee includes the principal of a request.
func (g Grant) appliesTo(r *Request) bool { return g.Grantee == AllUsers || r.isFrom(g.Grantee) }

// Allows reports whether a bucket's ACL grants a request.
func (a ACL) Allows(r *Request) bool {
	return slices.ContainsFunc(a, func(g Grant) bool {
		if !g.appliesTo(r) {
			return false
		}
		return (g.Permission == Read || g.Permission == FullControl) && slices.Contains(readActions, r.Action) ||
			(g.Permission == Write || g.Permission == FullControl) && slices.Contains(writeActions, r.Action)
	})
}
