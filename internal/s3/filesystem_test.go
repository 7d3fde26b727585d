package s3

import (
	"strings"
	"testing"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/client"
	"github.com/foci-store/foci/internal/cluster/peer"
	"github.com/foci-store/foci/internal/identity/account"
	"github.com/foci-store/foci/internal/protocol/rights"
	"github.com/foci-store/foci/internal/protocol/wire"
	"github.com/foci-store/foci/internal/testing/bubble"
)

func TestFileSystemRefusesChanges(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		d, ctx := newDoor(t), t.Context()
		fs := peer.With(d.s.s, peer.Options{FileSystem: wire.AccessData})
		name, asFileSystem := foci.Name{Bucket: "mounted", Key: "super"}, client.BucketOptions{FileSystem: true}
		if err := fs.Client().CreateBucket(ctx, name.Bucket, asFileSystem); err != nil {
			t.Fatal(err)
		}
		if _, err := fs.Put(ctx, name, strings.NewReader("block"), 5, client.PutOptions{}); err != nil {
			t.Fatal(err)
		}
		const source = "X-Amz-Copy-Source: /mounted/super"
		for _, r := range [][]string{
			{"PUT", "/mounted/super", "new"},
			{"PUT", "/mounted/copy", "", source},
			{"DELETE", "/mounted/super", ""},
			{"POST", "/mounted?delete", "<Delete><Object><Key>super</Key></Object></Delete>"},
			{"PUT", "/mounted/super?tagging", "<Tagging><TagSet></TagSet></Tagging>"},
			{"POST", "/mounted/large?uploads", ""},
			{"PUT", "/mounted/large?uploadId=a&partNumber=1", "part"},
			{"POST", "/mounted/large?uploadId=a", "<CompleteMultipartUpload/>"},
			{"PUT", "/mounted?versioning", "<VersioningConfiguration><Status>Enabled</Status></VersioningConfiguration>"},
			{"PUT", "/mounted?lifecycle", "<LifecycleConfiguration/>"},
			{"DELETE", "/mounted", ""},
		} {
			d.want(d.do(r[0], r[1], r[2], r[3:]...), 403, "use foci mount mounted DIR")
		}
		d.want(d.do("GET", "/mounted/super", ""), 200, "block")
		d.bucket("mounted-copy")
		d.want(d.do("PUT", "/mounted-copy/a", "", source), 200, "")

		if _, err := fs.Remove(ctx, name); err != nil {
			t.Fatal(err)
		}
		if err := fs.Client().RemoveBucket(ctx, name.Bucket, asFileSystem); err != nil {
			t.Fatal(err)
		}
		d.bucket("mounted")
		d.want(d.do("PUT", "/mounted/super", "new"), 200, "")
	})
}

func TestRefusedOperationsExist(t *testing.T) {
	for name := range changesObjects {
		if _, ok := handlers[name]; !ok {
			t.Errorf("the gateway has no operation %s", name)
		}
	}
}

func TestWildcardsDoNotCoverFileSystems(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		d, ctx := newDoor(t).writer(), t.Context()
		fs, u := peer.With(d.s.s, peer.Options{FileSystem: wire.AccessData}), account.Users{Session: d.s.s}
		d.check(fs.Client().CreateBucket(ctx, "raw", client.BucketOptions{FileSystem: true}))
		_, err := fs.Put(ctx, foci.Name{Bucket: "raw", Key: "super"}, strings.NewReader("block"), 5, client.PutOptions{})
		d.check(err)
		d.bucket("raw-copies")
		keyOf := func(user, limit string) *door {
			r, err := rights.Parse(limit)
			d.check(err)
			pair, err := u.AddKey(ctx, user, account.KeySpec{Name: "limited", Limit: &r}, account.NewSecret())
			d.check(err)
			return d.with(pair).door
		}
		allow := func(user, resource string) *door {
			return d.addPolicyUser(user, "raw-copies=rw", "raw", `{"Effect":"Allow","Action":"s3:*",`+resource+`}`).door
		}
		reader := d.addUser("raw-reader", "raw-copies=rw")
		d.check(u.Change(ctx, "raw-reader", func(a *account.Access) { a.Policies = []string{"read-only"} }))
		d.addPolicy("raw-key", "raw", `{"Effect":"Allow","Action":"s3:*","Resource":["ARN","ARN/*"]}`)
		public := policyOf("raw", `{"Effect":"Allow","Principal":"*","Action":"s3:GetObject","Resource":"ARN/*"}`)
		for name, c := range map[string]*door{
			"derived pair": d,
			"read-only":    reader.door,
			"rights":       d.addUser("raw-all", "*=rw").door,
			"own key":      keyOf("raw-all", "raw=rw,raw-copies=rw"),
			"key's policy": d.addNarrowedKey("raw-all", "raw-key").door,
			"pattern":      allow("raw-pattern", `"Resource":["arn:aws:s3:::r?w","arn:aws:s3:::raw*"]`),
			"exception":    allow("raw-exception", `"NotResource":"arn:aws:s3:::other/*"`),
		} {
			d.expect(403, "AccessDenied", map[string]answer{
				name + ": get":    c.do("GET", "/raw/super", ""),
				name + ": list":   c.do("GET", "/raw?list-type=2", ""),
				name + ": copy":   c.do("PUT", "/raw-copies/a", "", "X-Amz-Copy-Source: /raw/super"),
				name + ": policy": c.do("PUT", "/raw?policy", public),
				name + ": ACL":    c.do("PUT", "/raw?acl", "", "X-Amz-Acl: public-read"),
			})
		}
		d.want(reader.do("GET", "/raw/super", ""), 403, "wildcards do not cover")
		admin := d.as("admin", rights.Full())
		d.expect(200, "block", map[string]answer{
			"administrator": admin.do("GET", "/raw/super", ""),
			"rights":        d.addUser("raw-named", "*=r,raw=r").do("GET", "/raw/super", ""),
			"key":           keyOf("raw-named", "*=r").do("GET", "/raw/super", ""),
			"policy":        allow("raw-policy", `"Resource":["arn:aws:s3:::*","ARN/su*"]`).do("GET", "/raw/super", ""),
		})
		d.want(admin.do("PUT", "/raw?policy", strings.Replace(public, `"*"`, `{"AWS":"arn:aws:iam:::user/raw-reader"}`, 1)), 204, "")
		d.want(reader.do("GET", "/raw/super", ""), 200, "block")
	})
}
