package account

import (
	"bytes"
	"context"
	"io"
	"slices"
	"strings"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/client"
	"github.com/foci-store/foci/internal/s3/access"
	"github.com/foci-store/foci/internal/s3/message"
	"github.com/foci-store/foci/internal/s3/reserved"
)

// refuseGrants fails if a bucket's policy or ACL grants access to a name. Both identify users
// by name, so a new user would inherit the access of a removed one.
func (u Users) refuseGrants(ctx context.Context, name string) error {
	const shown = 5
	var found []string
	for _, prefix := range [...]string{reserved.Policy, reserved.ACL} {
		for item, err := range u.List(ctx, reserved.Bucket, client.ListOptions{Prefix: prefix}) {
			if err != nil {
				return err
			}
			bucket := strings.TrimPrefix(item.Key, prefix)
			granted, err := u.grants(ctx, prefix, bucket, name)
			if err != nil {
				return err
			}
			if granted {
				found = append(found, "the "+strings.TrimSuffix(prefix, "/")+" of bucket "+bucket)
			}
		}
	}
	if len(found) == 0 {
		return nil
	}
	if len(found) > shown {
		found = append(found[:shown], "others")
	}
	return &foci.Error{
		Kind: foci.PreconditionFailed, Where: "user " + name,
		Msg: "a removed user of this name still has grants in " + strings.Join(found, ", "),
		Fix: "remove the grants, choose another name, or pass --inherit-grants",
	}
}

// grants reports whether a bucket's policy or ACL, as prefix selects, grants access to a name.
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
		return access.LoadPolicy(bucket, text).Grants(name), nil
	}
	acl, err := message.ReadACL(bytes.NewReader(text))
	return slices.ContainsFunc(acl, func(g access.Grant) bool { return g.Grantee == name }), err
}
