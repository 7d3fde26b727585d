package s3

import (
	"strings"
	"testing"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/core/rights"
	"github.com/foci-store/foci/internal/s3/account"
)

func TestReusedNameInheritsGrantsOnlyOnRequest(t *testing.T) {
	d, u, ctx := newDoor(t), users(t), t.Context()
	add := func() error { return u.Add(ctx, "leaver", rights.Rights{}, account.NewSecret()) }
	d.want(d.do("PUT", "/reuse-acl", "", "X-Amz-Grant-Read: id=leaver"), 200, "")
	d.bucket("reuse-policy")
	const statement = `{"Effect":"Allow","Principal":{"AWS":"arn:aws:iam::1:user/leaver"},"Action":"s3:*","Resource":"ARN/*"}`
	d.putPolicy("reuse-policy", statement)
	d.check(add()) // grants may precede the first user of a name
	d.check(u.Remove(ctx, "leaver"))
	if err := add(); foci.KindOf(err) != foci.PreconditionFailed || !strings.Contains(err.Error(), "policy of bucket reuse-policy, the acl of bucket reuse-acl") {
		t.Fatalf("%v, want a refusal that names both buckets", err)
	}
	d.check(u.AddWithGrants(ctx, "leaver", rights.Rights{}, account.NewSecret()))
	d.check(u.Remove(ctx, "leaver"))
	d.want(d.do("PUT", "/reuse-acl?acl", "", "X-Amz-Acl: private"), 200, "")
	d.putPolicy("reuse-policy", strings.Replace(statement, "Allow", "Deny", 1))
	d.check(add())
}
