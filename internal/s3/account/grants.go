package account

import (
	"bytes"
	"context"
	"io"
	"slices"
	"strings"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/client"
	"github.com/foci-store/foci/internal/protocol/reserved"
	"github.com/foci-store/foci/internal/remote/destination"
	"github.com/foci-store/foci/internal/s3/iam"
	"github.com/foci-store/foci/internal/s3/s3xml"
)

// LeftoverGrants returns the policies, ACLs and destinations that still grant access to a removed user, such as
// "the policy of bucket photos". All of them identify users by name, so a new user of that
// name inherits the access. LeftoverGrants returns nothing if the user exists or has never existed.
func (u Users) LeftoverGrants(ctx context.Context, name string) ([]string, error) {
	user, _, err := u.read(ctx, name)
	if err != nil || user == nil || len(user.Secrets) > 0 {
		return nil, err
	}
	var found []string
	for _, prefix := range [...]string{reserved.Policy, reserved.ACL} {
		for item, err := range u.List(ctx, reserved.Bucket, client.ListOptions{Prefix: prefix}) {
			if err != nil {
				return nil, err
			}
			bucket := strings.TrimPrefix(item.Key, prefix)
			granted, err := u.grants(ctx, prefix, bucket, name)
			if err != nil {
				return nil, err
			}
			if granted {
				found = append(found, "the "+strings.TrimSuffix(prefix, "/")+" of bucket "+bucket)
			}
		}
	}
	all, err := destination.NewStore(u.Session).All(ctx)
	for _, d := range all {
		if slices.Contains(d.Users, name) {
			found = append(found, "destination "+d.Name)
		}
	}
	return found, err
}

// grants reports whether a bucket's policy or ACL grants access to the named user. The record prefix
// selects which of the two is checked.
func (u Users) grants(ctx context.Context, prefix, bucket, name string) (bool, error) {
	r, err := u.Get(ctx, reserved.Name(prefix, bucket), client.GetOptions{})
	if foci.KindOf(err) == foci.NotFound {
		return false, nil
	}
	if err != nil {
		return false, err
	}
	defer r.Close()
	text, err := io.ReadAll(r)
	if err != nil {
		return false, err
	}
	if prefix == reserved.Policy {
		return iam.LoadPolicy(bucket, text, string(r.Meta)).Grants(name), nil
	}
	acl, err := s3xml.ReadACL(bytes.NewReader(text))
	return slices.ContainsFunc(acl, func(g iam.Grant) bool { return g.Grantee == name }), err
}
