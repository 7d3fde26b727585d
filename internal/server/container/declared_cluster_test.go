package container

import (
	"cmp"
	"log/slog"
	"sync"
	"testing"
	"time"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/client"
	"github.com/foci-store/foci/internal/buckets/bucketadmin"
	"github.com/foci-store/foci/internal/buckets/bucketlayout"
	"github.com/foci-store/foci/internal/buckets/catalog"
	"github.com/foci-store/foci/internal/identity/account"
	"github.com/foci-store/foci/internal/protocol/rights"
	"github.com/foci-store/foci/internal/testing/bubble"
	"github.com/foci-store/foci/internal/testing/testcluster"
	"github.com/foci-store/foci/internal/testing/testwait"
	"github.com/foci-store/foci/internal/transport/auth"
)

// provisionRig is a cluster without a key.
type provisionRig struct {
	*testing.T
	cl    *client.Client
	users account.Users
}

func newProvisionRig(t *testing.T, cfg testcluster.Config) provisionRig {
	cl := client.Hosted(testcluster.Start(t, cfg).Nodes[0].Peer())
	return provisionRig{t, cl, account.Users{Session: cl.Session(client.SessionOptions{})}}
}

func (f provisionRig) must(err error) {
	f.Helper()
	if err != nil {
		f.Fatal(err)
	}
}

func (f provisionRig) try(d Declaration) error {
	return d.Apply(f.Context(), f.cl, auth.FixedKeys(account.Open), slog.New(slog.DiscardHandler))
}

func (f provisionRig) apply(d Declaration) {
	f.Helper()
	f.must(f.try(d))
}

// user returns a user's rights and the creation time of its only secret. The rights of a missing user are "missing".
func (f provisionRig) user(name string) (may string, renewed time.Time) {
	f.Helper()
	u, err := f.users.Find(f.Context(), name)
	if foci.KindOf(err) == foci.NotFound {
		return "missing", renewed
	}
	if f.must(err); len(u.Secrets) != 1 {
		f.Fatalf("user %s has %d secrets", name, len(u.Secrets))
	}
	return u.Rights, u.Secrets[0].Made
}

func (f provisionRig) wantRights(name, want string) {
	f.Helper()
	if got, _ := f.user(name); got != want {
		f.Errorf("the rights of %s are %q, want %q", name, got, want)
	}
}

func TestDeclaredUsers(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		f, ctx := newProvisionRig(t, testcluster.Config{Tables: testcluster.Nodes(1)}), t.Context()
		declare := func(may, secret string) Declaration {
			return Declaration{Users: []User{{Name: "app", Rights: may, Secret: secret}}}
		}
		f.apply(declare("docs=r", "first-secret"))
		f.wantRights("app", "docs=r")

		f.must(f.users.Change(ctx, "app", func(a *account.Access) { a.Rights = rights.Data() }))
		f.must(f.users.Renew(ctx, "app", "own-secret", account.Rotation{}))
		_, own := f.user("app")
		time.Sleep(time.Second) // Their times tell the secrets apart.
		f.apply(declare("docs=r", "first-secret"))
		if may, renewed := f.user("app"); may != "*=rw" || !renewed.Equal(own) {
			t.Errorf("an unchanged declaration has undone the administrator's changes: %q, %v", may, renewed)
		}
		f.apply(declare("docs=rw", "first-secret"))
		if may, renewed := f.user("app"); may != "docs=rw" || !renewed.Equal(own) {
			t.Errorf("after a change of the declared rights, the user has %q and a secret of %v", may, renewed)
		}
		f.must(f.users.Change(ctx, "app", func(a *account.Access) { a.Rights = rights.Data() }))
		f.apply(declare("docs=rw", "second-secret"))
		if may, renewed := f.user("app"); may != "*=rw" || renewed.Equal(own) {
			t.Errorf("after a change of the declared secret, the user has %q and a secret of %v", may, renewed)
		}
		f.apply(Declaration{})
		f.wantRights("app", "*=rw")

		f.must(f.users.Remove(ctx, "app"))
		f.apply(declare("docs=r", "third-secret"))
		f.wantRights("app", "missing")
	})
}

// A container applies its variables again when it has lost its volume, or when any of them changes.
func TestOutdatedVariablesBringNoKeyBack(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		f := newProvisionRig(t, testcluster.Config{Tables: testcluster.Nodes(1)})
		apply := func(node, name, secret string) (isRenewed bool) {
			_, before := f.user(name)
			time.Sleep(time.Second) // Their times tell the secrets apart.
			f.apply(Declaration{Node: node, Root: &User{Name: name, Rights: "docs=r", Secret: secret}})
			_, after := f.user(name)
			return !after.Equal(before)
		}
		for i, step := range []struct {
			node, name, secret string
			isRenewed          bool
		}{
			{"a", "app", "first-secret", true},
			{"b", "app", "second-secret", true},
			{"a", "app", "first-secret", false},
			{"b", "app", "first-secret", true}, // A container may take back its own change.
			{"a", "app", "third-secret", true},
			{"b", "app", "first-secret", false},
			{"c", "app", "second-secret", false},
			{"b", "owner", "owner-secret", true},
			{"a", "app", "third-secret", false},
			{"a", "owner", "owner-secret", false},
			{"b", "app", "third-secret", true},
		} {
			if got := apply(step.node, step.name, step.secret); got != step.isRenewed {
				t.Errorf("step %d, %+v: the user has got the secret: %t", i, step, got)
			}
		}
	})
}

func TestUserKeepsPoliciesAndDisabledState(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		f, ctx := newProvisionRig(t, testcluster.Config{Tables: testcluster.Nodes(1)}), t.Context()
		f.apply(Declaration{Root: &User{Name: "app", Rights: "docs=r", Secret: "first-secret"}})
		f.must(f.users.Change(ctx, "app", func(a *account.Access) { a.Policies, a.Disabled = []string{"backup"}, true }))
		f.apply(Declaration{Root: &User{Name: "app", Rights: "docs=rw", Secret: "second-secret"}})
		u, err := f.users.Find(ctx, "app")
		if f.must(err); u.Rights != "docs=rw" || len(u.Policies) != 1 || !u.Disabled {
			t.Errorf("the user has the rights %q and the policies %q, and disabled is %t", u.Rights, u.Policies, u.Disabled)
		}
	})
}

func TestDeclaredRoot(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		f, ctx := newProvisionRig(t, testcluster.Config{Tables: testcluster.Nodes(1)}), t.Context()
		root := func(name string) {
			f.apply(Declaration{Root: &User{Name: name, Rights: "docs=r", Secret: "root-secret"}})
		}
		root("first")
		root("second")
		f.wantRights("first", "missing")
		root("first")
		f.wantRights("first", "docs=r")
		f.wantRights("second", "missing")

		// An administrator removes the root user. Declaring another root user and then the first again must not revive it.
		f.must(f.users.Remove(ctx, "first"))
		root("first")
		f.wantRights("first", "missing")
		root("second")
		root("first")
		f.wantRights("first", "missing")
		f.wantRights("second", "docs=r")

		// A user that an administrator has created is neither changed nor removed.
		f.must(f.users.Add(ctx, "alice", rights.Data(), "alice-secret"))
		root("alice")
		root("third")
		f.wantRights("alice", "*=rw")
	})
}

func TestDeclaredBuckets(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		f, ctx := newProvisionRig(t, testcluster.Config{Tables: testcluster.Nodes(1)}), t.Context()
		declare := func(b ...Bucket) Declaration { return Declaration{Buckets: b} }
		f.apply(declare(Bucket{Name: "docs", Versioning: true, Quota: 1000}, Bucket{Name: "scratch"}, Bucket{Name: "vault", ObjectLock: true}))
		if docs, vault := f.cl.Bucket("docs"), f.cl.Bucket("vault"); docs.Versioning != client.VersioningEnabled || docs.Quota == nil || vault.ObjectLock == nil {
			t.Fatalf("the buckets are %+v and %+v", docs, vault)
		}
		if who, err := catalog.New(f.users.Session, time.Now).Publishers(ctx, "docs"); who != "writers" {
			t.Errorf("the publishers of a declared bucket are %q, %v", who, err)
		}
		f.must(f.cl.SetBucket(ctx, "docs", client.BucketSettings{Versioning: client.VersioningSuspended}))
		f.must(bucketadmin.Remove(ctx, f.cl, "scratch", client.BucketOptions{}))

		err := f.try(declare(Bucket{Name: "vault"}, Bucket{Name: "docs", Versioning: true, Quota: 2000}, Bucket{Name: "scratch", Versioning: true}))
		if !IsRefusal(err) {
			t.Errorf("turning off object lock returns %v", err)
		}
		if docs := f.cl.Bucket("docs"); docs.Versioning != client.VersioningSuspended || docs.Quota.Bytes != 2000 {
			t.Errorf("after a change of the declared quota, the bucket is %+v", docs)
		}
		if exists, err := f.users.BucketExists(ctx, "scratch"); exists || err != nil {
			t.Errorf("the removed bucket exists: %v, %v", exists, err)
		}
	})
}

func TestErasureMinSize(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		f := newProvisionRig(t, testcluster.Config{Tables: testcluster.Nodes(3)})
		declare := func(b Bucket) Declaration {
			return Declaration{Buckets: []Bucket{b}}
		}
		if err := f.try(declare(Bucket{Name: "plain", ErasureMinSize: 16 << 10})); !IsRefusal(err) {
			t.Errorf("a minimum size for a replicated bucket returns %v", err)
		}
		f.must(bucketlayout.SetDefaultErasure(t.Context(), f.cl, "2+1", nil, bucketlayout.GroupOptions{AcceptLowerRedundancy: true}))
		for _, b := range []Bucket{{Name: "photos", ErasureMinSize: 16 << 10}, {Name: "photos"}} {
			f.apply(declare(b))
			if e := f.cl.Bucket("photos").Erasure; e == nil || e.MinSize != cmp.Or(int64(b.ErasureMinSize), 256<<10) {
				t.Errorf("the declaration %+v gives the code %+v", b, e)
			}
		}
	})
}

func TestDeclaredRedundancy(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		f := newProvisionRig(t, testcluster.Config{Disks: [][]int64{{0, 0, 0}}})
		d := Declaration{Buckets: []Bucket{{Name: "few", Replicas: 2}, {Name: "coded", Erasure: "2+1"}}}
		f.apply(d)
		if few, coded := f.cl.Bucket("few"), f.cl.Bucket("coded"); len(few.Groups) != 2 || coded.Erasure == nil {
			t.Errorf("the declaration creates %+v and %+v", few, coded)
		}
		d.Buckets[0].Replicas = 1
		if err := f.try(d); !IsRefusal(err) {
			t.Errorf("a declaration of fewer replicas returns %v", err)
		}
		d.Buckets[0].Replicas = 3
		f.apply(d)
		testwait.True(t, time.Minute, "three replicas", func() bool { return len(f.cl.Bucket("few").Groups) == 3 })
	})
}

func TestDeclaredCompression(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		f := newProvisionRig(t, testcluster.Config{Tables: testcluster.Nodes(1)})
		want := func(bucket string, want client.Compression) {
			t.Helper()
			if got := f.cl.Bucket(bucket).Compression; got != want {
				t.Errorf("bucket %s has the compression %q, want %q", bucket, got, want)
			}
		}
		d := Declaration{
			Compress: client.CompressionOn,
			Buckets:  []Bucket{{Name: "logs"}, {Name: "photos", Compress: client.CompressionOff}, {Name: "dumps", Compress: client.CompressionAll}},
		}
		f.apply(d)
		want("logs", client.CompressionOn)
		want("photos", "")
		want("dumps", client.CompressionAll)

		// A default that an administrator sets stays until the declared default changes. Removing the declared default
		// changes nothing.
		f.must(bucketlayout.SetDefaultCompression(t.Context(), f.cl, client.CompressionOff, "a test"))
		d.Buckets = []Bucket{{Name: "later"}, {Name: "photos", Compress: client.CompressionOn}, {Name: "dumps"}}
		f.apply(d)
		want("later", "")
		want("photos", client.CompressionOn)
		want("dumps", client.CompressionAll)
		f.apply(Declaration{Compress: client.CompressionAll})
		if got := f.cl.DefaultCompression(); got != client.CompressionAll {
			t.Errorf("the default compression is %q, want all", got)
		}
	})
}

func TestNodesApplyAtOnce(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		f := newProvisionRig(t, testcluster.Config{Tables: testcluster.Nodes(1)})
		d := Declaration{Root: &User{Name: "root", Rights: "*=r", Secret: "root-secret"}, Buckets: []Bucket{{Name: "docs", Versioning: true}}}
		var nodes sync.WaitGroup
		for range 3 {
			nodes.Go(func() {
				if err := f.try(d); IsRefusal(err) {
					t.Errorf("a lost race counts as a refusal: %v", err)
				}
			})
		}
		nodes.Wait()
		f.apply(d)
		f.wantRights("root", "*=r")
		d.Root = &User{Name: "next", Rights: "*=r", Secret: "root-secret"}
		f.apply(d)
		f.wantRights("root", "missing") // No node has concluded that an administrator created the user.
		if got := f.cl.Bucket("docs").Versioning; got != client.VersioningEnabled {
			t.Errorf("the versioning state is %q", got)
		}
	})
}

func TestInvalidDeclarations(t *testing.T) {
	t.Parallel()
	valid := User{Name: "a", Secret: "long-enough"}
	for name, d := range map[string]Declaration{
		"short secret":    {Users: []User{{Name: "a", Secret: "short"}}},
		"bad rights":      {Users: []User{{Name: "a", Rights: "all", Secret: "long-enough"}}},
		"user twice":      {Root: &valid, Users: []User{valid}},
		"reserved bucket": {Buckets: []Bucket{{Name: "foci.s3"}}},
		"bucket twice":    {Buckets: []Bucket{{Name: "docs"}, {Name: "docs"}}},
		"bad default":     {Compress: "zstd"},
		"bad compression": {Buckets: []Bucket{{Name: "docs", Compress: "zstd"}}},
		"too many":        {Buckets: make([]Bucket, MaxItems+1)},
	} {
		if err := d.Check(); foci.KindOf(err) != foci.Invalid {
			t.Errorf("%s: %v", name, err)
		}
	}
}
